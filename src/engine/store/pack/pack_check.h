/* pack_check.h - checking packs and their catalog, without the index. The functions block, and read the files and not
 * the cache. Any thread. */
#ifndef ROOST_STORE_PACK_PACK_CHECK_H
#define ROOST_STORE_PACK_PACK_CHECK_H

#include "number_set.h"
#include "packs.h"

struct bulk_buffer;

/* A pack, and all extents in its table of contents. */
struct opened_pack {
	char *path; /* NULL: it is closed */
	int fd;
	uint64_t contents_hash;
	struct extent *extents;
	size_t count;
	struct bulk_buffer *bulk; /* borrowed, for opened_pack_read(); may be NULL */
};

/* Open PATH, which must be the pack NUMBER. False with WHY; it must be closed in either case. */
bool opened_pack_open(struct opened_pack *p, const char *path, uint64_t number, struct fault *why);
void opened_pack_close(struct opened_pack *p);
/* Append the stored bytes of E's blocks from *BLOCK on, at least one and otherwise up to MAX bytes, and advance *BLOCK.
 * False with WHY: they cannot be read, or a checksum is wrong. */
bool opened_pack_read(const struct opened_pack *p, const struct extent *e, size_t *block, size_t max, struct buffer *to,
                      struct fault *why);
/* A copy has this byte in place of each byte of a damaged block. The block keeps its checksum, so it stays damaged. */
#define PACK_LOST_BYTE 0xdd
/* Check the blocks of all extents. That suits a copy, which has no superseded ones. With ACCEPTS_LOST, a block may
 * consist of PACK_LOST_BYTE. */
bool opened_pack_check(const struct opened_pack *p, bool accepts_lost, struct fault *why);

/* The same check for a copy that is still arriving, and whose table of contents is known. Zero-initialize. */
struct arriving_pack {
	struct buffer contents;
	size_t decoded;       /* bytes of CONTENTS */
	struct extent extent; /* the last of those */
	size_t block;         /* the next one of EXTENT */
};
/* Check DATA, the next bytes of PATH, which begin at OFFSET and divide no block. The table of contents at the end of
 * the file is not checked. False with WHY. */
bool arriving_pack_check(struct arriving_pack *p, uint64_t offset, struct bytes data, const char *path,
                         struct fault *why);
/* Whether all blocks have been checked. */
bool arriving_pack_is_checked(const struct arriving_pack *p);
void arriving_pack_fini(struct arriving_pack *p);

/* Whether block number BLOCK is intact in STORED, the bytes of E, which are empty if they could not be read. */
bool extent_block_is_intact(const struct extent *e, size_t block, struct bytes stored);
/* Fill STORED, which is empty, with the bytes of E from its pack in DIR. False with WHY: a block is damaged, or they
 * cannot be read and STORED stays empty. */
bool pack_read_checked(const char *dir, const struct extent *e, struct buffer *stored, struct fault *why);
/* Whether E, in the pack of DIR that is open as FD, was replaced by a hole or by zeros. A large extent is read only if
 * it has a hole. */
bool extent_is_erased(int fd, const char *dir, const struct extent *e);

/* Add the packs of messages that exist in DIR. If it cannot be listed, there are none. */
void pack_list_files(const char *dir, struct number_set *packs);
/* From one snapshot of the catalog, add the packs of messages that are in use to PACKS, and the hash of the description
 * of each of their current extents to EXTENTS, which may be NULL. False with WHY. */
bool packs_list_current(struct packs *p, struct number_set *packs, struct number_set *extents, struct fault *why);
/* Add the packs of messages that the catalog needs and that the directory lacks. False with WHY. */
bool packs_find_missing(struct packs *p, struct number_set *missing, struct fault *why);
/* Check that the catalog's sizes of packs and its references to attachments agree with its extents. False with WHY. */
bool packs_check_catalog(struct packs *p, struct fault *why);
/* Set WHY to report that the catalog in DIR, the directory of the packs, is damaged. Returns false. */
bool packs_report_catalog(const char *dir, struct fault *why);

#endif
