/* account_placer.h - gives each new account that has no home the server that a new INBOX would get. All frontends do
 * this, and the first one's choice counts. On the home loop. */
#ifndef ROOST_FRONTEND_ACCOUNT_PLACER_H
#define ROOST_FRONTEND_ACCOUNT_PLACER_H

/* Its ARG is the frontend (runner.h). */
extern struct runner_job account_placer_job;

#endif
