/* store_identity.h - whose partition this is: DIR/identity (docs/internals/formats.md "Identity of a partition").
 *
 * It is made with the partition and stays with it: what is received from another member, restored, or salvaged does not
 * bring another one along. A copy of the directory has the same identity. So the mupdate server counts the runs,
 * processes that have joined with it, and knows a random token of the newest: who comes with an earlier number, or
 * without that token, has an old copy. */
#ifndef ROOST_STORE_IDENTITY_H
#define ROOST_STORE_IDENTITY_H

#include "fault.h"

#include <stdint.h>

#define IDENTITY_NAME_MAX 255
#define IDENTITY_TOKENS_MAX 32

struct store_identity {
	char server[IDENTITY_NAME_MAX + 1], member[IDENTITY_NAME_MAX + 1];
	char id[17];  /* 16 hexadecimal digits; empty: there is no identity */
	uint64_t run; /* from 1: that of the next process to join */
	/* Of this process, and behind it of those before it that may have joined as this run and have not heard of it:
	 * 16 digits each, by commas. */
	char tokens[IDENTITY_TOKENS_MAX * 17];
	bool replaces; /* has not joined, and is meant to take the place of whatever the member had */
};

/* Read it. *ID_R is all zero where there is none. False with WHY: unreadable or damaged. */
bool store_identity_read(const char *dir, struct store_identity *id_r, struct fault *why);
/* Whether the partition is that of MEMBER of SERVER, or nobody's yet: it has no identity, or no member has joined or
 * written with it. False with WHY, which is FAULT_TAKEN where it is another's and says so. Changes nothing; a daemon
 * may have it open. */
bool store_identity_check(const char *dir, const char *server, const char *member, struct fault *why);
/* The process that has the partition open chooses its token; what is missing is made. False with WHY: it could not be
 * written, and *ID_R is what was there before, which may be nothing. */
bool store_identity_begin(const char *dir, const char *server, const char *member, struct store_identity *id_r,
                          struct fault *why);
/* Give the partition, which is ID, another id: it is an older copy of the one that has it. *ID is the new one on
 * success. */
bool store_identity_renew(const char *dir, struct store_identity *id, struct fault *why);
/* The same in memory only: store_identity_settle() writes it. */
bool store_identity_change(struct store_identity *id, struct fault *why);
/* ID's process has joined: the next one begins another run. */
bool store_identity_settle(const char *dir, const struct store_identity *id, struct fault *why);
/* Whether anything was ever written to the partition. */
bool store_has_journal(const char *dir);
/* Give the partition to MEMBER of SERVER, under a new id; REPLACES: as above. False with WHY also where a daemon has it
 * open. */
bool store_identity_replace(const char *dir, const char *server, const char *member, bool replaces, struct fault *why);

#endif
