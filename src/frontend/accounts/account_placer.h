/* account_placer.h - gives each new account that has no home the server that a new INBOX would get. All frontends do
 * this, and the first one's choice counts. On the home loop. */
#ifndef ROOST_FRONTEND_ACCOUNT_PLACER_H
#define ROOST_FRONTEND_ACCOUNT_PLACER_H

struct account_placer;
struct frontend;

struct account_placer *account_placer_new(struct frontend *fe);
/* After registry_stop(). These allow NULL. */
void account_placer_stop(struct account_placer *p);
/* When the loop has ended. */
void account_placer_free(struct account_placer **p);

#endif
