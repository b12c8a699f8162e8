/* login_stay.h - a user's time between login and logout, as a pair of log events. */
#ifndef ROOST_LOGIN_LOGIN_STAY_H
#define ROOST_LOGIN_LOGIN_STAY_H

struct login;
struct login_stay;

/* L's identity is set. NULL: it is a daemon's or an MTA's login, or nobody wants these events. */
struct login_stay *login_stay_begin(const struct login *l);
/* Sets *STAY to NULL; NULL is allowed. */
void login_stay_end(struct login_stay **stay);

#endif
