/* index_tables.h - the tables of the index, and their keys (docs/reference/formats.md, "Index"). */
#ifndef ROOST_STORE_INDEX_INDEX_TABLES_H
#define ROOST_STORE_INDEX_INDEX_TABLES_H

#include "kv.h"
#include "store_types.h"

enum {
	T_META,
	T_NAME,
	T_MAILBOX,
	T_MESSAGE,
	T_MODSEQ,
	T_BODY,
	T_SUBSCRIPTION,
	T_OP,
	T_OP_ORDER,
	T_SALVAGED,
	T_EXPUNGED,
	T_EXPUNGED_ORDER,
	T_ATTRIBUTE,
	T_QUOTA,
	T_OPERATION, /* from format level 1 on */
	T_SEEN,      /* from format level 2 on */
	T_ARRIVING,  /* from format level 3 on */
	T_COUNT
};
extern const char *const store_tables[T_COUNT];

/* The tables that members of format levels 0, 1 and 2 know; they refuse a checkpoint with records of others. So a table
 * behind these may be filled only at the level that brings it. There may be up to KV_TABLES_MAX. */
#define T_COUNT_LEVEL_0 (T_QUOTA + 1)
#define T_COUNT_LEVEL_1 (T_OPERATION + 1)
#define T_COUNT_LEVEL_2 (T_SEEN + 1)

/* The form of the records, in "meta". An index of another form is rebuilt from the newest checkpoint, and a compacted
 * partition has nothing else to be rebuilt from: so whoever changes a record's form converts those of older checkpoints
 * in load_record() (store_index.c), and goes on writing the old form for members of a lower format level. What is added
 * behind a record or in a table of its own needs neither. */
#define INDEX_FORMAT 2

#define KEY_MAX 64

/* Keys are big-endian, so that they sort. These return the length. */
size_t key_u64(uint8_t *to, uint64_t v);
size_t key_message(uint8_t *to, mailbox_id_t mailbox, uint32_t uid);
size_t key_modseq(uint8_t *to, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid);
uint64_t key_read_u64(struct bytes key, size_t at);
uint32_t key_read_u32(struct bytes key, size_t at);

#endif
