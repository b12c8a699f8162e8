/* store_damage.h - copying, naming and reporting the messages that cannot be read (docs/internals/storage.md,
 * "Damage"). Any thread. Unless a comment says otherwise, the functions may wait for the disk. */
#ifndef ROOST_STORE_CORE_STORE_DAMAGE_H
#define ROOST_STORE_CORE_STORE_DAMAGE_H

#include <stdio.h>

#include "buffer.h"
#include "number_set.h"
#include "store_types.h"

struct store;

/* For a BODY that store_entry_read() finds damaged: append to RAW the bare entry that a copy of the partition gets in
 * its place. That is a placeholder with the damaged bytes, or an intact entry if only the head was damaged and the
 * message has a summary. OK: the entry is intact; DAMAGED: it is a placeholder; GONE: the body is not in use, and
 * nothing was appended; FAILED: the format level has no placeholders. */
enum store_result store_copy_damaged(struct store *s, lsn_t body, struct buffer *raw);
/* Append what the journal has of BODY, without verifying it. It may be compressed, or nothing. */
void store_read_damaged(struct store *s, lsn_t body, struct buffer *to);

/* Print a line for each mailbox that has messages with DAMAGED bodies. */
void store_print_damaged(struct store *s, struct number_set *damaged, FILE *out);
/* The same on one line, which is put before the text of WHY. Long lists are cut. */
void store_name_damaged(struct store *s, struct number_set *damaged, struct fault *why);

/* Note an entry that the member should check and repair. It does not wait. */
void store_note_suspect(struct store *s, lsn_t lsn);
/* Move the noted entries that are applied to TO. It does not wait. */
void store_take_suspects(struct store *s, struct number_set *to);

#endif
