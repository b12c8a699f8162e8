/* link_login.h - the two ends of a connection between members authenticate. On the writer loop. */
#ifndef ROOST_MEMBER_LINK_LOGIN_H
#define ROOST_MEMBER_LINK_LOGIN_H

#include "bytes.h"

struct link;

/* From now on it has to be over in time. */
void link_await_login(struct link *l);
/* A frame from who was dialled; from who called. When all is well links_authenticated() hears of it. */
void link_login_dial(struct link *l, struct bytes frame);
void link_login_accept(struct link *l, struct bytes frame);
/* Dialler: send the first frame of the login. */
void link_login_begin(struct link *l);

#endif
