/* sieve_records.h - where a partition keeps what Sieve needs (docs/internals/formats.md, "Sieve"). */
#ifndef ROOST_STORE_CHANGES_SIEVE_RECORDS_H
#define ROOST_STORE_CHANGES_SIEVE_RECORDS_H

#include "store_records.h"

/* The attributes of SCRIPTS_USER. Those of an INBOX are its user's, and global scripts are the server's. */
#define SCRIPT_ACTIVE "active" /* -> the name of the active script */
#define SCRIPT_MARK ':'        /* and a script's name -> its record: the SHA-256 of its text, then the text */
#define SCRIPT_ID_MARK ';'     /* and a script's name -> its u64 id; it may be missing (index_script_id) */
#define SCRIPT_EVENT "event:"  /* and a modseq in 16 hexadecimal digits -> an event (imap_event.h); of any mailbox */
#define SCRIPT_PROGRESS "progress" /* -> u64 modseq, u32 UID: the last message of an event that has been handled */
#define SCRIPT_DIGEST_SIZE 32
#define SCRIPT_NAME_MAX 399
#define SCRIPT_TEXT_MAX (ATTRIBUTE_VALUE_MAX - SCRIPT_DIGEST_SIZE)

/* The cause of an IMAP event. The numbers are stored. */
enum event_cause { EVENT_NONE, EVENT_APPEND, EVENT_COPY, EVENT_FLAG };
struct event_flags {
	uint64_t system, keywords; /* as in struct message; of a change, the XOR of the old and the new ones */
};

/* The mailbox of messages with which something remains to be done; each of their shared attributes is a job. The
 * first APPEND makes it. No client can name it, no list of names has it, and what is expunged from it is not kept. */
#define OUTBOX_NAME ".outbox"

/* Whether the memory with that VALUE holds at NOW. */
bool memory_holds(struct bytes value, int64_t now);

#endif
