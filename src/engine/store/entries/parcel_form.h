/* parcel_form.h - a parcel as bytes (docs/internals/formats.md, "Batches of a move"), and a target's position. Pure.
 * For the files of store/.
 *
 * A parcel is a head, which the target journals as it is, and the messages' bytes. What is of a mailbox are records of
 * the source's index, without its number there. */
#ifndef ROOST_STORE_TRANSFER_PARCEL_FORM_H
#define ROOST_STORE_TRANSFER_PARCEL_FORM_H

#include "archive_types.h"
#include "arena.h"
#include "buffer.h"
#include "cursor.h"
#include "index.h"
#include "store_types.h"

enum parcel_kind {
	PARCEL_TREE = 1,    /* which mailboxes there are, limits, and what is the user's */
	PARCEL_MAILBOX = 2, /* of one mailbox */
	PARCEL_ANSWERS = 3, /* what sessions' last commands were answered */
};

struct parcel_rows {
	struct index_row *at;
	size_t count;
};

/* Mailbox ID of the source's. */
struct parcel_name {
	mailbox_id_t id;
	uint32_t uidvalidity;
	struct bytes name, object_id;
};

struct parcel_limits {
	struct bytes root;
	struct quota_limits limits;
};

struct parcel_message {
	bool is_kept;      /* it was expunged, and can be had back */
	struct message of; /* its body is the source's number */
	int64_t expunged;  /* if it IS_KEPT */
	uint32_t body;     /* 0: as the target has it; else number BODY - 1 of the parcel's */
	struct parcel_rows attributes;
};

struct parcel_gone {
	uint32_t uid;
	modseq_t modseq;
};

/* An operation id, and what was delivered under it. */
struct parcel_delivered {
	struct bytes id;
	uint32_t uid;
	int64_t time;
};

struct parcel_body {
	uint32_t size;
	uint64_t hash, structure_hash;
	struct bytes structure, bytes; /* only of a whole parcel */
	bool is_damaged;               /* BYTES are what the source could read, and may be fewer than SIZE */

	/* With a place, the message stays in the archive, and BYTES is empty. */
	struct bytes place;
	struct archive_object object;
	struct archive_claim claim; /* the source's */
};

struct parcel_head {
	uint64_t serial, previous; /* from 1; OWN of the one before, 0: there is none */
	uint64_t own;              /* the hash of this head */
	uint32_t records;          /* of the index, that it changes at most */
	enum parcel_kind kind;
	struct bytes root;
	struct parcel_body *bodies;
	size_t body_count;

	struct parcel_rows attributes; /* TREE: the user's of the server; MAILBOX: of itself */

	/* TREE */
	struct bytes tree; /* as parcel_write_tree() made it: its hash says whether anything has changed */
	struct parcel_limits *limits;
	size_t limit_count;
	struct parcel_name *names; /* ascending by id */
	size_t name_count;
	struct bytes user;
	struct parcel_rows subscriptions;

	/* ANSWERS: records of "operation" */
	struct parcel_rows answers;

	/* MAILBOX */
	mailbox_id_t source;
	struct bytes position; /* what the target is to say of it from now on */
	bool is_complete;      /* it has all now, and so the same counts as RECORD */
	bool starts_again;     /* what the target has of it is of a master that was lost, and goes */
	struct bytes record;   /* as index_write_mailbox() has it */
	struct parcel_message *messages;
	size_t message_count;
	struct parcel_gone *gone;
	size_t gone_count;
	struct parcel_delivered *delivered;
	size_t delivered_count;
	bool has_rest;              /* then ATTRIBUTES and READERS take the place of all that there are */
	struct parcel_rows readers; /* what they have seen */
	bool has_kept;              /* then no other expunged messages are kept than these UIDs, ascending */
	uint32_t *kept;
	size_t kept_count;
};

/* Take the head off the front of IN; lists live in A, bytes are borrowed. False with WHY: malformed. */
bool parcel_read_head(struct cursor *in, struct arena *a, struct parcel_head *h_r, struct fault *why);
/* The same for a whole parcel; the hashes of its bodies are right. */
bool parcel_read(struct bytes parcel, struct arena *a, struct bytes *head_r, struct parcel_head *h_r,
                 struct fault *why);
/* How many records it changes; 0: malformed. */
uint32_t parcel_records(struct bytes head);

/* Append a head with the fields that all have, and DATA behind them. Returns its hash. */
uint64_t parcel_write_head(struct buffer *to, const struct parcel_head *h, struct bytes data);

/* ---- positions ---- */

/* What the source knows of one mailbox at the target. */
struct parcel_place {
	mailbox_id_t id;      /* the source's */
	uint32_t next_uid;    /* all messages below are there, or were */
	uint32_t changed_uid; /* with it the next: what has changed up to this UID of that modseq is there */
	modseq_t changed;
	uint32_t pass_uid; /* not 0: those from here on came with what they were at modseq PASS */
	modseq_t pass;
	lsn_t delivered; /* of the source: operation ids up to here are there */
	uint64_t rest;   /* hash over readers and attributes */
	uint64_t record; /* hash of the record */
	uint64_t kept;   /* sum of hashes of the UIDs of expunged messages that are kept */
	modseq_t resync; /* resync_modseq of then, plus the gaps of struct old_keywords */
};
void parcel_write_place(struct buffer *to, const struct parcel_place *p);
bool parcel_read_place(struct bytes b, struct parcel_place *p_r);

/* A position: of the tree, then for each mailbox its id and its place as bytes. */
struct parcel_position {
	uint64_t serial, last, tree;
	struct parcel_place *places; /* ascending by id */
	size_t count;
};
void parcel_write_position(struct buffer *to, uint64_t serial, uint64_t last, uint64_t tree);
void parcel_write_position_of(struct buffer *to, mailbox_id_t source, struct bytes place);
/* Empty: nothing is there. */
bool parcel_read_position(struct bytes b, struct arena *a, struct parcel_position *p_r);

#endif
