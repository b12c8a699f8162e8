/* csync_read.h - read lines of Cyrus's replication protocol from input that is cut anywhere.
 *
 * A line becomes a list of values: "S1 SYNCGET USER fred" has four. Two things have no bound and are handed out as they
 * come, not kept in the line: files, and the items of the list RECORD in a map at the top of the line.
 *
 * The list of "tag UNDUMP name (quota ...)" is a map from its second item on. Its literal values are files, with their
 * key as file_guid. */
#ifndef ROOST_CSYNC_READ_H
#define ROOST_CSYNC_READ_H

#include "csync_value.h"

#include "arena.h"
#include "buffer.h"
#include "cursor.h"

#define CSYNC_DEPTH_MAX 12

enum csync_event {
	CSYNC_MORE,       /* all input is taken */
	CSYNC_LINE,       /* line is complete */
	CSYNC_RECORD,     /* record is complete; line has what came before it */
	CSYNC_FILE_BEGIN, /* file_guid and file_size are set until the file's end */
	CSYNC_FILE_DATA,  /* data is the next piece, a view of the input */
	CSYNC_FILE_END,
	CSYNC_GO_AHEAD, /* a client waits for "+" before it sends a literal; never with reads_answers */
	CSYNC_BAD,      /* see problem and offset; nothing more can be read */
};

/* Zero-initialise, and set the first two fields. */
struct csync_reader {
	size_t max_bytes;   /* of memory for a line together with one record */
	bool reads_answers; /* what follows OK, NO, BAD or BYE as the first or second word is one text */

	/* Results, lent until the next call. */
	struct csync_value line;
	const struct csync_value *record;
	struct bytes file_guid, data;
	uint64_t file_size;
	const char *problem;
	uint64_t offset; /* in the line */

	/* The reader's own. */
	int state;
	struct csync_level {
		struct csync_value *list, *last;
		struct bytes key;
		bool has_key;
	} levels[CSYNC_DEPTH_MAX];
	size_t depth, line_bytes, record_bytes;
	bool is_in_records, is_dump, may_fold;
	uint64_t left;
	struct buffer token;
	struct arena line_arena, record_arena;
};

/* Take from IN up to the next event. */
enum csync_event csync_read(struct csync_reader *r, struct cursor *in);
/* Free everything; the reader is ready for a new line. */
void csync_reader_fini(struct csync_reader *r);

#endif
