/* site.h - a cluster for the targets that run complete sessions. It starts before the first input.
 *
 * The backend runs in the target's process. The directory and the frontend are its children, because a process has only
 * one registry. libFuzzer sees the coverage of all three. They have a network namespace with only loopback, so no input
 * can reach another host; without the right to create one, the target exits with 77, for "skipped". */
#ifndef ROOST_TESTS_SITE_H
#define ROOST_TESTS_SITE_H

#include "../fuzz.h"

#define SITE_PASSWORD "secret"   /* of all accounts */
#define SITE_FIRST_USERS 1000000 /* large, so that a name with a further digit is not that of a later user */

/* The frontend's services, and then the other daemons' ports. */
enum site_port {
	SITE_IMAP = 2000,
	SITE_LMTP,
	SITE_POP3,
	SITE_SIEVE,
	SITE_HTTP,
	SITE_DIRECTORY,
	SITE_LOGIN,
	SITE_BACKEND
};

/* If a target defines this as true, SITE_LOGIN is the socket of a login process, which the frontend does not use. */
extern bool site_has_login_process;

/* Let the users annNUMBER and bobNUMBER log in. NUMBER rises by one with each call. */
void site_admit_users(unsigned number);
/* Returns a socket. It waits until PORT is open, and aborts if a daemon has ended. */
int site_connect(enum site_port port);

#endif
