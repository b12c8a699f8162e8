/* pop3_ticket.h - what a backend needs to number the messages of an INBOX again as another backend has numbered them:
 * six numbers, as one word. Pure. */
#ifndef ROOST_POP3_TICKET_H
#define ROOST_POP3_TICKET_H

#include "buffer.h"

struct pop3_ticket {
	uint64_t uidvalidity;
	uint64_t last_uid; /* the highest; 0: the maildrop is empty */
	uint64_t modseq;   /* of the mailbox at that time: what is expunged later is of the maildrop, and gone */
	uint64_t count;    /* of its messages */
	uint64_t bytes;    /* of all of them */
	uint64_t hash;     /* over their UIDs: pop3_ticket_hash() */
};

void pop3_ticket_write(const struct pop3_ticket *t, struct buffer *to);
/* False: WORD is none. */
bool pop3_ticket_parse(struct bytes word, struct pop3_ticket *t_r);

/* The hash over UIDs, one after the other; begins with 0. */
uint64_t pop3_ticket_hash(uint64_t hash, uint32_t uid);

#endif
