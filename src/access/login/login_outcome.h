/* login_outcome.h - enters users' logins in a frontend's table of outcomes. */
#ifndef ROOST_LOGIN_LOGIN_OUTCOME_H
#define ROOST_LOGIN_LOGIN_OUTCOME_H

#include "login.h"
#include "timed_request.h"

/* Before there are logins. OUTCOMES must outlive them. */
void login_service_count_in(struct login_service *s, struct shared_outcomes *outcomes);

/* Each step of an attempt may call this. */
void login_outcome_begin(struct login *l);
/* FAILURE is NULL after a success, and otherwise a fault of the site. */
void login_outcome_note(struct login *l, const char *failure);
/* The attempt is over. */
void login_outcome_free(struct login *l);

#endif
