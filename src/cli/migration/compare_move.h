/* compare_move.h - the comparison of `roost user compare`, for a command that moves a user from Cyrus. It blocks. */
#ifndef ROOST_CLI_COMPARE_MOVE_H
#define ROOST_CLI_COMPARE_MOVE_H

#include "args.h"

typedef bool compare_move_fn(void *arg, struct fault *why);

/* Read USER's mail at the Cyrus backend with the IMAP address ADDRESS, call MOVE, and print what differs in Roost. The
 * login is cyrus_account. A has the option --no-sieve. Errors are printed, and the result is the exit status. */
int compare_around_move(const struct args *a, const char *user, const char *address, compare_move_fn *move, void *arg);

#endif
