/* sources.h - users, addresses and domains that live in LDAP or in an SQL database (docs/ldap-and-sql.md).
 *
 * A process has at most one source, which a frontend starts. Without one, every question gets SOURCE_NOT_FOUND
 * immediately. Questions are asked on a loop's thread, and never block. */
#ifndef ROOST_SOURCES_SOURCES_H
#define ROOST_SOURCES_SOURCES_H

#include "bytes.h"
#include "fault.h"

enum source_question {
	/* Who gets the mail for an address or a user name, without a "+detail". "@DOMAIN" asks for a catch-all. Ask
	 * after the registry's aliases and before its accounts: the source decides for the accounts that it owns. */
	SOURCE_ADDRESS,
	/* The same, but the user's account and INBOX are created if necessary. */
	SOURCE_RECIPIENT,
	/* Whether the source has a domain. The answer is empty. A source that keeps no domains is not asked, so its
	 * outage does not delay mail to other sites. */
	SOURCE_DOMAIN,
	/* Which account a login name opens, once its owner is proven. The account is created if necessary. */
	SOURCE_LOGIN,
};

enum source_result {
	SOURCE_FOUND,
	SOURCE_NOT_FOUND,   /* continue as without a source; users of the file and of the cluster always get this */
	SOURCE_REFUSED,     /* WHY is set. An account of this name must not be used: its entry is gone, for example */
	SOURCE_UNAVAILABLE, /* fail temporarily. WHY is a FAULT_OPERATOR if another account or alias has the name */
	SOURCE_WAITS,       /* WAKE will be called; then ask again */
};

/* It belongs to the asker. The strings are never NULL. */
struct source_answer {
	const char *user;           /* the account's name, as in its INBOX; empty if the address only forwards */
	const char *const *targets; /* other addresses that get the mail; they may be aliases themselves */
	size_t target_count;
	bool lacks_inbox; /* the login process has found or created an INBOX that this process does not know */
};

/* The questions of one command, such as a RCPT or a login. Starts as { .wake = FN, .arg = ARG }, and must not move. It
 * keeps its answers, so a caller can repeat all its questions after each WAKE, and waits only for the new one. After a
 * bounded time, questions get SOURCE_UNAVAILABLE instead of SOURCE_WAITS. */
struct source_asker {
	void (*wake)(void *arg); /* on the asker's loop, once after one or more SOURCE_WAITS */
	void *arg;
	struct source_state *state; /* private */
};

bool sources_are_used(void);
/* *ANSWER_R is set with SOURCE_FOUND. */
enum source_result sources_ask(struct source_asker *asker, enum source_question question, struct bytes name,
                               struct source_answer *answer_r, struct fault *why);
/* SOURCE_LOGIN for a client that has sent PASSWORD. A wrong password is SOURCE_REFUSED. */
enum source_result sources_check_password(struct source_asker *asker, struct bytes name, struct bytes password,
                                          struct source_answer *answer_r, struct fault *why);

enum source_standing {
	STANDING_GOOD,        /* also if the user is not the source's, or the source cannot answer */
	STANDING_LOST,        /* the entry is deleted, disabled or replaced; the account's access is being ended */
	STANDING_NEVER_FOUND, /* no name is known that has ever found the entry (source_presence.h) */
	STANDING_WAITS,
};

/* Whether the account named USER, who has logged in earlier, still could. IS_FRESH: no cached answer will do. */
enum source_standing sources_recheck(struct source_asker *asker, struct bytes user, bool is_fresh);
/* Cancel the wake, and free the answers. ASKER can then be used for another command. */
void sources_end(struct source_asker *asker);

#endif
