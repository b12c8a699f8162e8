/* login_door.h - keeps people from logging in past the frontends, which alone know all rules about them
 * (docs/reference/logins.md#strict-logins). */
#ifndef ROOST_LOGIN_LOGIN_DOOR_H
#define ROOST_LOGIN_LOGIN_DOOR_H

#include "login.h"

/* Checks `strict_logins` and `command_accounts`. */
bool login_door_check_config(const struct config *c, bool is_frontend, struct fault *why);
/* Whether `command_accounts` names an account, and USERS has all that it names. Any thread. */
bool login_door_has_command_accounts(const struct config *c, struct users *users);

/* Whether NAME may log in at this daemon. It does not depend on the credential. False with WHY. On L's loop. */
bool login_door_admits_name(const struct login *l, struct bytes name, struct fault *why);
/* The same for AUTHCID, who has proved their name with L's credential and wants to act as AUTHZID. */
bool login_door_admits_proof(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why);

/* Whether L is at a backend that refuses all users, because `restrict_backends` is in force. It then gives this reason
 * for every refusal, so that it reveals no names. */
bool login_door_is_closed(const struct login *l);
#define LOGIN_CLOSED_TEXT "wrong name or password, or wrong server: users log in at a frontend"

#endif
