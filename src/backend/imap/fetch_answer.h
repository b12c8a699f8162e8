/* fetch_answer.h - FETCH responses: to FETCH, and those that no FETCH asked for.
 *
 * A response is written in steps, over as many turns of the loop and waits for the disk as it takes. A short one is
 * collected and sent when it is complete, so a damaged message can be left out. A long one is sent in pieces, and
 * damage is repaired between them. If that fails, the session ends. From then on the backend verifies all stored bytes
 * of a long response before it sends any, so the client's next attempt gets the other messages. The bytes
 * of an archived message are always fetched before a long response begins. */
#ifndef ROOST_BACKEND_IMAP_FETCH_ANSWER_H
#define ROOST_BACKEND_IMAP_FETCH_ANSWER_H

#include "imap_session.h"
#include "intent.h"
#include "mime_kept.h"
#include "part_reader.h"

/* What is wanted of each message. */
struct fetch_wanted {
	const struct fetch_item *items; /* borrowed, as SEEN */
	size_t count;
	bool uid, flags, modseq;
	const struct uid_range *seen; /* set by the command: their FLAGS are told too */
	size_t seen_count;
};

/* The responses of one command. Zero-initialise, and set S, WANTED and READER. */
struct fetch_answer {
	struct session *s;
	const struct fetch_wanted *wanted;
	struct body_reader reader;
	struct store_view *v; /* the caller sets it for each turn */
	uint64_t work;        /* in this turn, roughly in bytes read */
	uint64_t size_max;    /* not 0: responses are never streamed, and items that would exceed it are left out */
	enum body_access access;
	bool omits_bodies;  /* items that need the message's bytes are left out */
	struct buffer line; /* not sent yet: complete responses, then the present one from START on */
	size_t start;
	struct mime_field_request request; /* of the HEADER.FIELDS that was written last */
	struct buffer picked;              /* its fields */

	/* The present response. */
	enum { FETCH_IDLE, FETCH_COLLECTING, FETCH_LOCATING, FETCH_PRELOADING, FETCH_VERIFYING, FETCH_STREAMING } phase;
	struct message msg;
	struct bytes blob;       /* its structure, from V */
	struct body_handle body; /* empty until it is needed */
	bool has_blob, has_items;
	size_t head_size; /* of its number, UID and flags */
	size_t next_item;
	enum { FETCH_NEXT_ITEM, FETCH_MEASURING, FETCH_COPYING } item_phase;
	struct part_reader section; /* of the item before NEXT_ITEM */
	size_t located_items;
	struct body_range needed; /* by those items */
	struct part_reader verifier;

	enum body_result result; /* of the last step, with WHY */
	struct fault why;
	bool has_unknown_encoding; /* a part was not decoded; it is left out */
	bool lacks_part;           /* annotations of a missing part were asked for; they are left out */
};

/* W's items are the COUNT ITEMS. */
void fetch_answer_want(struct fetch_wanted *w, const struct fetch_item *items, size_t count);
/* body_preload() for all that the response for o->msg will read. No response has been begun. */
enum body_result fetch_answer_preload(struct fetch_answer *o);
/* Begin the response for o->msg of mailbox M, which has NUMBER. */
void fetch_answer_begin(struct fetch_answer *o, const struct mailbox *m, uint32_t number);
/* Write the number, UID and flags of a response that is being collected again, for a new view and o->msg. */
void fetch_answer_restate(struct fetch_answer *o, const struct mailbox *m, uint32_t number);
/* Continue it until it is complete (the phase is FETCH_IDLE again) or fetch_answer_has_to_wait(). PENDING: call this
 * again when the read has ended. With other results but OK the message could not be read: call this again after a
 * repair, or call fetch_answer_drop(). */
enum body_result fetch_answer_continue(struct fetch_answer *o);
/* Whether the turn's work is done, or the output is full. */
bool fetch_answer_has_to_wait(const struct fetch_answer *o);
/* Give up the present response. If a part of it has been sent, that ends the session. */
void fetch_answer_drop(struct fetch_answer *o);
/* The turn ends, and V is about to be closed: send what can be sent. */
void fetch_answer_flush(struct fetch_answer *o);
/* Free what O holds, without sending it. */
void fetch_answer_fini(struct fetch_answer *o);

/* Whether the FETCH command C sets \Seen. */
bool fetch_sets_seen(const struct imap_command *c);

/* The bytes that ITEM, a BODY[...] or BINARY[...] item or the section of a URL, asks for. It borrows from ITEM. */
struct part_spec fetch_part_spec(const struct fetch_item *item);

#endif
