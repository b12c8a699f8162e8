/* login_device.h - the SMTP logins of devices (device.h).
 *
 * A device logs in with its address, which may also be a user's name. The password decides: that of the device opens a
 * session with the device's identity, and any other one is checked as the user's. All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_DEVICE_H
#define ROOST_LOGIN_LOGIN_DEVICE_H

#include "login_private.h"

/* As login_check(). CHECK_UNKNOWN: the protocol is not SMTP, or no device can log in with this name and password. */
enum check_result login_device_check(struct login *l, const struct sasl_question *q, struct fault *why);
/* Whether the password that is being checked, or has been accepted, is a device's. */
bool login_is_of_device(const struct login *l);
/* The password was wrong. Further checks of this attempt skip the device. */
void login_device_give_up(struct login *l);
/* As login_accept(), after the device's password was right. */
enum login_result login_device_accept(struct login *l);
/* Read the records that a login with NAME needs (login_fetch.h). */
void login_device_fetch(const struct login *l, struct bytes name);

#endif
