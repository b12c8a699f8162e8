/* pack_file.h - a pack: extents, and a table of contents that describes them (docs/internals/formats.md, "Packs").
 *
 * A pack gets its name when it is complete and synced. Afterwards its only change is that superseded extents become
 * holes. All functions block. */
#ifndef ROOST_STORE_PACK_PACK_FILE_H
#define ROOST_STORE_PACK_PACK_FILE_H

#include "extent.h"

#define PACK_SUFFIX ".pack"
#define PACK_SUMMARY_SUFFIX ".sum"
/* Packs of summaries are numbered from here, and the others from 1. */
#define PACK_FIRST_SUMMARY (1ull << 32)

static inline bool pack_is_summary(uint64_t pack)
{
	return pack >= PACK_FIRST_SUMMARY;
}

/* The caller frees it. */
char *pack_path(const char *dir, uint64_t pack);

struct pack_writer {
	char *dir, *path; /* owned; NULL: it is closed */
	int fd;
	uint64_t pack;
	uint64_t size; /* of the extents so far */
	struct buffer pending, contents;
};

/* ROOM, unless it is NULL, names a file whose disk space is taken over. False with WHY. */
bool pack_writer_open(struct pack_writer *w, const char *dir, uint64_t pack, const char *room, struct fault *why);
/* Append the blocks STORED of E, and set E's pack and offset. */
bool pack_writer_add(struct pack_writer *w, struct extent *e, struct bytes stored, struct fault *why);
/* Complete, sync and name the pack. An existing pack is never replaced. */
bool pack_writer_finish(struct pack_writer *w, struct fault *why);
/* An unfinished pack is removed. */
void pack_writer_close(struct pack_writer *w);

/* Append E to a table of contents. Append what follows the blocks of a pack with the table CONTENTS. */
void pack_add_to_contents(struct buffer *contents, const struct extent *e);
void pack_add_tail(struct buffer *to, struct bytes contents);

/* Append the table of contents of the pack that is open as FD. It includes superseded extents. */
bool pack_read_contents(int fd, const char *path, struct buffer *to, struct fault *why);
/* Take the next extent from CONTENTS; the caller frees it. False: the end, if nothing is left, or damage. */
bool pack_next_extent(struct bytes *contents, struct extent *e_r);

/* Append the stored bytes of E from its pack in DIR, without checking them. */
bool pack_read_extent(const char *dir, const struct extent *e, struct buffer *to, struct fault *why);
/* Report that block number BLOCK of E has a wrong checksum. Returns false. */
bool pack_report_damage(const char *dir, const struct extent *e, size_t block, struct fault *why);
/* Replace SIZE bytes at OFFSET by zeros, as a hole where the file system can make one. The caller syncs. */
bool pack_erase_range(int fd, const char *path, uint64_t offset, uint64_t size, struct fault *why);

#endif
