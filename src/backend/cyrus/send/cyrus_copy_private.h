/* cyrus_copy_private.h - private to cyrus_copy*.c. */
#ifndef ROOST_BACKEND_TO_CYRUS_CYRUS_COPY_PRIVATE_H
#define ROOST_BACKEND_TO_CYRUS_CYRUS_COPY_PRIVATE_H

#include "cyrus_copy.h"

#define CYRUS_BATCH_BYTES (4u << 20)
/* As LAST_APPENDDATE it marks a copy of ours to which Cyrus has added nothing. */
#define CYRUS_UNTOUCHED 1

struct copied_mailbox {
	struct arena arena;
	mailbox_id_t id;
	struct bytes name, acl, unique_id;
	uint32_t uidvalidity, uidnext; /* UIDNEXT: here, when the pass reached it */
	modseq_t resync_modseq;
	enum { COPIED_WAITS, COPIED_RECORDS, COPIED_READERS } state;

	/* What Cyrus has. */
	bool is_created;
	uint32_t last_uid, exists;
	modseq_t modseq; /* all changes up to this one, but for those in CHANGES */
	uint64_t annotations_hash, quota_hash;
	uint32_t recent_uid;    /* the claim on recent messages that was sent last */
	struct buffer messages; /* struct copied_message, by UID */
	struct map readers;     /* a modseq_t in ARENA, by user */

	struct buffer changes; /* struct view_change, by UID */
	size_t next_change;
};

/* Begin a command. SUBJECT names it for people if Cyrus refuses; empty: a refusal does not matter. */
void cyrus_command(struct cyrus_copy *c, const char *words, struct bytes subject);
/* A complete command with one argument. */
void cyrus_say(struct cyrus_copy *c, const char *words, struct bytes argument, bool must_succeed);
/* Close a command's map or list, and end it. */
void cyrus_end_command(struct cyrus_copy *c);
bool cyrus_in_tree(const struct cyrus_copy *c, struct bytes name);
void cyrus_remove_mailbox(struct cyrus_copy *c, struct bytes name);
void cyrus_note_answer(struct cyrus_copy *c, const struct csync_value *line);
void cyrus_note_seen(struct cyrus_copy *c, const struct csync_value *map);
void cyrus_restore_seen(struct cyrus_copy *c);
/* False: there are more. */
bool cyrus_send_readers(struct cyrus_copy *c, struct copied_mailbox *k, const struct mailbox *m);

/* The steps of tasks. What one says is answered before the next call. False: call it again. */
typedef bool cyrus_step_fn(struct cyrus_copy *c);
cyrus_step_fn cyrus_ask_names, cyrus_ask_mailboxes, cyrus_remove_copies, cyrus_compare, cyrus_find_lacking;
cyrus_step_fn cyrus_send_mailboxes, cyrus_ask_seen, cyrus_ask_user, cyrus_send_user, cyrus_send_quotas;

void cyrus_forget_archived(struct cyrus_copy *c);

#endif
