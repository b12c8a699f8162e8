/* prototype.h - a model of the index, for comparing engines and layouts. It has one thread, and exits at any failure.
 */
#ifndef ROOST_BENCH_PROTOTYPE_H
#define ROOST_BENCH_PROTOTYPE_H

#include <endian.h>
#include <err.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum table { TABLE_META, TABLE_MAILBOX, TABLE_MESSAGE, TABLE_BODY, TABLE_SUMMARY, TABLE_COUNT };

struct value {
	const void *data; /* NULL: there is no such row */
	size_t size;
};

typedef void row_visitor(uint64_t key, struct value value);

/* Neither engine syncs or logs, because Roost's journal does that. Values are valid until the next call of the engine.
 */
struct engine {
	void (*open)(const char *dir);
	void (*close)(void);
	void (*begin)(bool writes);
	void (*commit)(void);
	struct value (*get)(enum table table, uint64_t key); /* sees the transaction's own writes */
	void (*put)(enum table table, uint64_t key, struct value value);
	/* The rows whose keys begin with the mailbox. The visitor may replace the current row. */
	void (*scan)(enum table table, uint32_t mailbox, row_visitor *visit);
	/* Finishes background work. If thorough, it also merges all that can be merged. */
	void (*settle)(bool is_thorough);
};

extern const struct engine engine_lmdb, engine_rocksdb;
extern const struct engine *engine;
extern uint64_t checksum; /* of everything that was read */

static inline uint64_t key_of(uint32_t mailbox, uint32_t uid)
{
	return (uint64_t)mailbox << 32 | uid;
}

enum { MAX_RECORDS_PER_ROW = 128 };
extern uint32_t records_per_row;

/* Changes the four tables that a delivery changes, and returns the UID. */
uint32_t records_add(uint32_t mailbox, uint32_t size);
void records_look_up(uint32_t mailbox, uint32_t uid);
void records_scan(uint32_t mailbox);
void records_toggle_flag(uint32_t mailbox);

/* Summaries are rows of the engine, unless this is called. Then they are compressed extents in a file in DIR. */
void summaries_use_extents(const char *dir);
void summaries_add(uint32_t mailbox, uint32_t uid, struct value summary);
void summaries_scan(uint32_t mailbox);
/* Writes the new summaries as extents. If thorough, each mailbox has one extent afterwards. Needs a write transaction.
 */
void summaries_flush(bool is_thorough);

enum { MAX_MAILBOXES = 10000 };

#endif
