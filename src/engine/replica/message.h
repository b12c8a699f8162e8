/* message.h - what members say to each other, as bytes. One message is one frame of the sync stream; the frame's length
 * is the transport's. Format: docs/internals/formats.md "Sync stream". Pure. */
#ifndef ROOST_REPLICA_MESSAGE_H
#define ROOST_REPLICA_MESSAGE_H

#include "buffer.h"
#include "fault.h"
#include "history.h"

enum message_type {
	MESSAGE_HELLO = 1,  /* follower: what I hold */
	MESSAGE_WELCOME,    /* master: keep up to COMMON, entries follow */
	MESSAGE_REFUSE,     /* master, or who is not: not now; EPOCH is the one I know */
	MESSAGE_ENTRIES,    /* master: COMMITTED, then raw entries */
	MESSAGE_ACK,        /* follower: durable up to LSN */
	MESSAGE_BEACON,     /* master: I act; sent at TIME of my clock */
	MESSAGE_BEACON_ACK, /* follower: heard; TIME is the beacon's */
	MESSAGE_OFFER, /* master: what you need is not in my journal; take the copy of COPY.LSN, of which you keep up to
	                  COMMON */
	MESSAGE_TAKE,  /* follower: give me the copy of COPY.LSN, of which I have COPY.OFFSET bytes and entries below
	                  NEXT, and the packs that RAW lists */
	MESSAGE_PIECE, /* master: bytes of the checkpoint from COPY.OFFSET on; none: still here */
	MESSAGE_BODIES, /* master: raw entries of the copy; go on with COPY.NEXT, 0: that was all, whole once at
	                   COMMITTED */
	MESSAGE_TAKEN,  /* follower: stored up to COPY.OFFSET, and entries below NEXT */
	MESSAGE_COPY_LAST = MESSAGE_TAKEN,
	/* Either way, at any time, and nothing of the core's: */
	MESSAGE_WANTED,       /* entry LSN is damaged here */
	MESSAGE_ENTRY,        /* it is RAW */
	MESSAGE_NONE,         /* it is not here, or damaged, too */
	MESSAGE_SALVAGE = 16, /* follower: an item of a suffix that only it had */
	MESSAGE_SALVAGED,     /* master: what came of it: an outcome, by entry LSN, of epoch COMMITTED */
	MESSAGE_WITNESSED,    /* master: the digest that names its process, whose end a witness will tell */
	MESSAGE_FORKED, /* master, instead of WELCOME: the histories have forked; salvage the entries after COMMON */
	MESSAGE_PACK, /* master, before the last BODIES: bytes of pack COPY.NEXT from COPY.OFFSET on. LSN is its id, and
	                 COMMITTED its size in the last piece */
	MESSAGE_WANTED_BATCH, /* either: RAW lists the LSNs of bodies that are damaged here; LSN numbers the request */
	MESSAGE_BATCH, /* the answer: RAW has the intact entries among the first COMMITTED of them; 0: ask again later
	                */
	MESSAGE_CONVERSION,    /* follower, then master: whose turn it is to convert (conversion.c), in COMMITTED */
	MESSAGE_IDENTITY,      /* master, then follower: RAW names the sender's disk and process (partition_run.h) */
	MESSAGE_ARCHIVE,       /* either: RAW reports how far the sender has followed the archive (archive_peers.c) */
	MESSAGE_WANTED_OBJECT, /* either: send the object RAW from the offset COMMITTED; LSN numbers the request */
	MESSAGE_OBJECT,        /* the answer: RAW is a piece of it, or is empty */
	MESSAGE_CLOCK,         /* master, then either: RAW is a reading of the sender's clock (time_trust.h) */
	MESSAGE_TIMINGS,       /* master, then follower: RAW has the sender's timings and verdicts (fitness.h) */
};

/* Bits in COMMITTED of an ACK. Earlier releases send 0, and ignore the field. */
#define MESSAGE_ACK_LEAVES 1 /* the sender is stopping */
#define MESSAGE_ACK_READS_IDENTITY 2
#define MESSAGE_ACK_READS_CLOCK 4
#define MESSAGE_ACK_READS_TIMINGS 8
#define MESSAGE_ACK_IS_FILLING 256 /* also in a BEACON_ACK: the sender still lacks old mail */

/* A bit in NEEDS of a HELLO: the sender has no room for entries, and asks for a snapshot. Earlier releases ignore it.
 */
#define MESSAGE_HELLO_IS_FULL (1u << 31)

/* A bit in NEEDS of a HELLO: the sender still lacks old mail. A master that understands it sets the second bit in READS
 * of its WELCOME. */
#define MESSAGE_HELLO_IS_FILLING (1u << 28)
#define MESSAGE_WELCOME_FILLS (1u << 28)
/* In LSN of a TAKE: the packs may be left out. In LSN of the last BODIES: they were. */
#define MESSAGE_WITHOUT_PACKS 1

/* LSNs in a WANTED_BATCH. */
#define MESSAGE_BATCH_MAX 1024

/* The format level that a follower must read to be sent FORKED. */
#define MESSAGE_LEVEL_FORKED 6

/* Of a copy: the checkpoint of LSN, then the entries up to LSN whose bodies are alive (store_copy.h). */
struct message_copy {
	uint64_t lsn;
	uint64_t offset;      /* in the checkpoint; OFFER: identifies the sender's journal, or 0 */
	uint64_t next;        /* LSN of the entries that follow */
	uint64_t left, total; /* bytes to come after this message, and of all; an estimate */
};

/* Which fields a type uses stands behind them. */
struct peer_message {
	enum message_type type;
	uint64_t epoch; /* all: the one the sender acts in (REFUSE: knows of) */
	uint64_t lsn;   /* WANTED, ENTRY, NONE: of the entry; HELLO: last durable; WELCOME, OFFER, FORKED: common; ACK,
	                   BEACON_ACK: durable;	  BEACON: durable with all who may take over (replica_replicated()) */
	uint64_t committed;       /* HELLO: applied; ENTRIES, BEACON, WELCOME: committed */
	uint64_t time_ms;         /* BEACON, BEACON_ACK */
	uint32_t reads, needs;    /* HELLO, WELCOME, REFUSE, OFFER: up to which format level the sender reads entries;
	                             which one its journal needs. The member's, which fills them in */
	struct message_copy copy; /* OFFER to TAKEN, PACK */
	struct bytes raw; /* ENTRIES, BODIES: the entries; PIECE, PACK: the bytes; ENTRY: one entry; WITNESSED: the
	                     digest; SALVAGE, SALVAGED: which item, and what it is; borrowed */
	const struct history *history; /* HELLO, when written */
};

/* Set the bit for a filling sender, if the type of M has one. */
void message_mark_filling(struct peer_message *m);
/* Append the message's bytes, the raw ones included. */
void message_write(struct buffer *to, const struct peer_message *m);
/* Read one message. HISTORY_R gets a HELLO's rows. False with WHY: not a message. */
bool message_read(struct bytes in, struct peer_message *m_r, struct history *history_r, struct fault *why);

#endif
