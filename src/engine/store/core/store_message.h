/* store_message.h - finding a stored message wherever it is: in the journal or in a pack, and its structure also in a
 * summary or in the index (docs/internals/storage.md, "Packs"). Any thread that has pinned the journal. */
#ifndef ROOST_STORE_CORE_STORE_MESSAGE_H
#define ROOST_STORE_CORE_STORE_MESSAGE_H

#include "index.h"
#include "packed_message.h"

struct store;

/* What listing a message needs beside its record. */
struct summary {
	lsn_t body;
	uint64_t hash;
	mailbox_id_t home; /* probably the owner of the extent with the body */
	struct bytes structure;
};
/* A summary as an item of MAILBOX. False: it is damaged. */
void summary_write(struct buffer *to, mailbox_id_t mailbox, const struct summary *s);
bool summary_read(struct bytes item, mailbox_id_t mailbox, struct summary *s_r);
/* The item with the sort keys of S. */
void summary_write_sort_keys(struct buffer *to, const struct summary *s);

/* Looks up messages of one snapshot of the index. A result is valid until the next call. */
struct message_lookup {
	struct store *store;
	struct kv_txn *t;
	struct pack_reader summaries, sort_keys, messages;
	struct index_body_finder bodies;
	struct buffer head;
	uint64_t renewal; /* INDEX_RENEWAL plus 1; 0: not read yet */
};
void message_lookup_init(struct message_lookup *l, struct store *s, struct kv_txn *t);
/* Before the snapshot ends. */
void message_lookup_fini(struct message_lookup *l);

/* The stored summary of M in MAILBOX. ABSENT also if it is damaged or out of date. */
enum pack_result lookup_stored_summary(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m,
                                       bool may_wait, struct summary *s_r);
/* The body of the stored summary of UID, also if that message is gone; 0: there is none. It may wait for the disk. */
lsn_t lookup_summarized_body(struct message_lookup *l, mailbox_id_t mailbox, uint32_t uid);
/* Like lookup_stored_summary(), for its sort keys, which are for mime_sort_keys_read(). */
enum pack_result lookup_sort_keys(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m,
                                  bool may_wait, struct bytes *keys_r);
/* The summary of BODY from the index and the journal or a pack. HINT is a mailbox that has it, or 0. OK; NO_MAILBOX:
 * there is no such body; DAMAGED or FAILED with WHY. */
enum store_result lookup_summary(struct message_lookup *l, mailbox_id_t hint, lsn_t body, struct summary *s_r,
                                 struct fault *why);
/* Whether the entry of BODY is in memory, or the pack's block. It reads the index. */
bool lookup_is_in_memory(struct message_lookup *l, mailbox_id_t hint, lsn_t body);

/* Whether to look for BODY in the packs before the journal. A body may be packed at any moment, so the packs are asked
 * again if the journal has failed. */
bool store_prefers_packs(struct store *s, lsn_t body);
/* Whether the catalog has BODY. It may wait for the disk, as the next. */
bool store_is_packed(struct store *s, lsn_t body);
/* False if BODY is packed and no segment has it. A body that is in neither place counts as the journal's. */
bool store_is_in_journal(struct store *s, lsn_t body);
/* Whether the newest index is known to lack BODY. */
bool store_is_body_gone(struct store *s, lsn_t body);

struct packed_request {
	mailbox_id_t hint; /* the owner to try first, or 0 */
	lsn_t body;
	uint64_t hash;
	uint64_t offset; /* of the SIZE bytes to append to TO, which may be NULL */
	size_t size;
	struct buffer *to;
};
/* Read a packed message. HEAD_R may be NULL; it is valid until the next call with R. TO is unchanged unless the result
 * is OK. STUB, with the head, is returned only if there is a TO. */
enum pack_result store_read_packed(struct pack_reader *r, const struct packed_request *request,
                                   struct packed_message *head_r, struct fault *why);

#endif
