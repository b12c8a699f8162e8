/* entry_header.h - the fixed header of an entry, which is all that the journal knows of it. The fields that follow
 * are in entry.h (docs/internals/formats.md, "Entries"). Pure. */
#ifndef ROOST_STORE_JOURNAL_ENTRY_HEADER_H
#define ROOST_STORE_JOURNAL_ENTRY_HEADER_H

#include "store_types.h"

#define ENTRY_HEADER 48
#define ENTRY_MAGIC 0x31544e52u /* "RNT1" */

/* Optional parts of an entry: flags of its header, and its body. */
enum entry_part {
	ENTRY_PART_SUMS = 1 << 0,       /* hashes of the body's blocks */
	ENTRY_PART_TIME = 1 << 1,       /* when: of what makes messages */
	ENTRY_PART_GIVEN = 1 << 2,      /* attributes of what it makes */
	ENTRY_PART_SKIPS = 1 << 3,      /* numbers that are left out */
	ENTRY_PART_BODY = 1 << 4,       /* no flag: its size says it */
	ENTRY_PART_OPERATION = 1 << 5,  /* whose command it is, and the answer; from format level 1 on */
	ENTRY_PART_DECISIONS = 1 << 6,  /* of scripts; from format level 4 on */
	ENTRY_PART_COMPRESSED = 1 << 7, /* the body is; from format level 5 on */
};
#define ENTRY_PART_FLAGS \
	(ENTRY_PART_SUMS | ENTRY_PART_TIME | ENTRY_PART_GIVEN | ENTRY_PART_SKIPS | ENTRY_PART_OPERATION | \
	 ENTRY_PART_DECISIONS | ENTRY_PART_COMPRESSED)
#define ENTRY_PARTS_OF_COPY (ENTRY_PART_TIME | ENTRY_PART_GIVEN | ENTRY_PART_OPERATION)
#define ENTRY_PARTS_OF_APPEND \
	(ENTRY_PARTS_OF_COPY | ENTRY_PART_BODY | ENTRY_PART_SUMS | ENTRY_PART_DECISIONS | ENTRY_PART_COMPRESSED)
#define ENTRY_HAS_EVENT 1 /* in the u16 behind the flags */
#define ENTRY_IS_STUB 2   /* there too: an APPEND without its message, which is in the archive */

/* All types: the number in the journal, which stays, the row in the file of that name (entry_row.h), and the
 * optional parts that an entry of the type may have. */
#define ENTRY_TYPES(TYPE) \
	TYPE(ENTRY_EPOCH, 1, entry_epoch, ENTRY_PART_SKIPS) \
	TYPE(ENTRY_CREATE, 2, entry_create, ENTRY_PART_GIVEN | ENTRY_PART_OPERATION) \
	TYPE(ENTRY_DELETE, 3, entry_delete, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_RENAME, 4, entry_rename, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_ACL, 5, entry_acl, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_KEYWORDS, 6, entry_keywords, 0) \
	TYPE(ENTRY_APPEND, 7, entry_append, ENTRY_PARTS_OF_APPEND) \
	TYPE(ENTRY_FLAGS, 8, entry_flags, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_EXPUNGE, 9, entry_expunge, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_COPY, 10, entry_copy, ENTRY_PARTS_OF_COPY) /* and move */ \
	TYPE(ENTRY_SUBSCRIBE, 11, entry_subscribe, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_RETAIN, 12, entry_retain, ENTRY_PART_OPERATION) /* entry_expunge.c */ \
	TYPE(ENTRY_RECLAIM, 13, entry_reclaim, 0) \
	TYPE(ENTRY_DIGEST, 14, entry_digest, 0) \
	TYPE(ENTRY_SALVAGED, 15, entry_salvaged, 0) \
	TYPE(ENTRY_ATTRIBUTE, 16, entry_attribute, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_QUOTA, 17, entry_quota, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_PLACE, 18, entry_place, ENTRY_PARTS_OF_COPY) /* entry_copy.c */ \
	TYPE(ENTRY_LEVEL, 19, entry_level, 0) \
	TYPE(ENTRY_SEEN, 20, entry_seen, ENTRY_PART_OPERATION) \
	TYPE(ENTRY_USER, 21, entry_user, 0) \
	TYPE(ENTRY_ARRIVE, 22, entry_arrive, 0) \
	TYPE(ENTRY_RENEW, 23, entry_renew, 0) \
	TYPE(ENTRY_IMPORT, 24, entry_import, 0) \
	TYPE(ENTRY_KEYWORD_ROWS, 25, entry_keyword_rows, 0) \
	TYPE(ENTRY_ARCHIVE, 26, entry_archive, 0)

#define NUMBER_OF_TYPE(type, number, row, parts) type = number,
enum entry_type {
	ENTRY_TYPES(NUMBER_OF_TYPE) ENTRY_TYPES_END, /* one beyond the last */
};
#undef NUMBER_OF_TYPE

/* The parts (enum entry_part) that an entry of TYPE may have. */
unsigned entry_parts(enum entry_type type);

/* The header alone, without checking anything beyond it. False: fewer bytes than a header, no magic, or absurd lengths.
 */
struct entry_header {
	uint32_t head_size, body_size;
	enum entry_type type;
	bool has_sums, has_time, has_given, has_skips, has_operation, has_decisions, is_compressed, has_event, is_stub;
	lsn_t lsn;
	epoch_t epoch;
	lsn_t committed;
	uint64_t checksum;
};
bool entry_header_read(struct bytes raw, struct entry_header *h_r);
/* The checksum that belongs into the header of HEAD. */
uint64_t entry_checksum(struct bytes head);
/* Whether the head's checksum is right. */
bool entry_head_is_whole(struct bytes head);

#endif
