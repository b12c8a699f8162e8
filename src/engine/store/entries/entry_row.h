/* entry_row.h - what one entry type is, as a row of functions and numbers; and what several of them share. For the
 * files of this folder, and those of store/ that ask a row.
 *
 * Each type has its row in the file of its name; ENTRY_TYPES in entry_header.h lists them. */
#ifndef ROOST_STORE_ENTRIES_ENTRY_ROW_H
#define ROOST_STORE_ENTRIES_ENTRY_ROW_H

#include "cursor.h"
#include "entry.h"
#include "kv.h"

struct salvage;

/* About what an index holds of one message, its pages half full; and of one that is gone. */
#define ENTRY_RECORD_BYTES 600
#define ENTRY_TOMBSTONE_BYTES 100

struct entry_row {
	/* Which of the parts (enum entry_part) among its own fields E has. NULL: it can have none. */
	uint8_t (*own_parts)(const struct entry *e);

	/* Append the data behind the header; read it, with lists in A and bytes borrowed. False: malformed. What is
	 * read is written to the same bytes again. */
	void (*write)(struct buffer *to, const struct entry *e);
	bool (*read)(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e);
	/* Whether a master may have written it, whatever the index holds. NULL: all that can be read. */
	bool (*check)(const struct entry *e);

	/* Change the index as E says, and note in CHANGES who has to be told. A: until E is applied. Anything but OK:
	 * E does not fit the index, or that cannot be written. */
	enum kv_result (*apply)(struct kv_txn *t, const struct entry *e, struct arena *a,
	                        struct store_changes *changes);
	/* Number AT of what E makes: a message, or with UID 0 the mailbox itself. False: it makes no such. NULL where
	 * it has no ENTRY_PART_GIVEN. */
	bool (*made)(const struct entry *e, size_t at, mailbox_id_t *mailbox_r, uint32_t *uid_r);

	/* Room in the index for each member of its list; 0: it needs none that counts. */
	uint32_t index_bytes;
	/* How many there are, where that is not the length of its list. NULL: it is. */
	uint64_t (*count)(struct kv_txn *t, const struct entry *e);
	/* Bytes of the values of variable size that it stores in the index. NULL: they are few. */
	uint64_t (*value_bytes)(const struct entry *e);

	/* Add what it did to a lost suffix (suffix.h). False with WHY: it does not fit what is known. NULL:
	 * nothing of it has to be done again. */
	bool (*salvage)(struct salvage *s, const struct entry *e, struct fault *why);
};

#define DECLARE_ROW(type, number, row, parts) extern const struct entry_row row;
ENTRY_TYPES(DECLARE_ROW)
#undef DECLARE_ROW

/* The row of TYPE; NULL: there is no such type. */
const struct entry_row *entry_row(enum entry_type type);

/* How many members a list has, each of at least LEAST bytes. False: more than there is room for. */
bool entry_read_count(struct cursor *c, size_t least, struct entry *e);
bool entry_read_time(struct cursor *c, int64_t *v_r);
/* Checks: it names a mailbox; NAME is one; an attribute of that user and name can be a key of the index. */
bool entry_has_mailbox(const struct entry *e);
bool entry_is_name(struct bytes name);
bool entry_is_attribute(struct bytes user, struct bytes name);

#endif
