/* login_service.h - what all logins of one daemon share: the gate, who is asked about passwords and tokens, counters.
 */
#ifndef ROOST_LOGIN_LOGIN_SERVICE_H
#define ROOST_LOGIN_LOGIN_SERVICE_H

#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "users.h"

struct login;
struct login_check;
struct login_service;
struct acl_groups;
struct names_source;

/* Whether logins can go by CONFIG. */
bool login_service_check(const struct config *config, struct fault *why);
/* FOR_PEOPLE: tokens and saslauthd are of use here; else daemons log in, whom the users_file knows. CONFIG and USERS
 * are lent. EXPORTED_CACHE is as for login_cache_new(). NULL with WHY: a key's value is wrong, a file cannot be read.
 */
struct login_service *login_service_open(const struct config *config, struct users *users, bool for_people,
                                         int exported_cache, struct fault *why);
/* The verified passwords, for the next process: see login_cache_export(). S may be NULL. */
int login_service_export_cache(const struct login_service *s);
/* Users who have mailboxes in SOURCE are called as these are (names_spell_user()). Lent for the life of S; before there
 * are logins. */
void login_service_know_mailboxes(struct login_service *s, const struct names_source *source);
/* Other servers log in here under their names, which need not be in the configuration. IS_SERVER recognizes them, on
 * any thread. Before there are logins. */
void login_service_know_servers(struct login_service *s, bool (*is_server)(void *arg, const char *name), void *arg);
/* Who is in which group. Lent for the life of S. */
const struct acl_groups *login_service_groups(const struct login_service *s);
struct groups *login_service_group_source(const struct login_service *s);
/* Ask nobody any more; logins that wait are told. Before the loops are stopped. NULL is allowed. */
void login_service_stop(struct login_service *s);
/* When there are no logins any more. */
void login_service_close(struct login_service **s);
/* Take in what SIGHUP changed in the configuration, and read files of keys again. */
void login_service_reload(struct login_service *s);
/* Read the files of users and groups again if they have changed, without waiting for a login. Any thread. */
void login_service_refresh(struct login_service *s);
/* How often users have logged in with their own credentials. Any thread. */
uint64_t login_service_user_logins(const struct login_service *s);
/* Append failing lookups of groups and names to a JSON object. Any thread. */
void login_service_lookups_json(struct buffer *to);
/* Append metrics. Any thread. */
void login_service_metrics(struct login_service *s, struct buffer *to);

#endif
