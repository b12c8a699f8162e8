/* csync_write.h - write commands and answers of Cyrus's replication protocol. The writer puts the blanks between
 * values. Its buffer may be emptied between any two calls, so a line may have any length. KEY is NULL outside a map. */
#ifndef ROOST_CSYNC_WRITE_H
#define ROOST_CSYNC_WRITE_H

#include "buffer.h"

struct csync_writer {
	struct buffer *out; /* borrowed */
	bool is_server;     /* literals are {n}, not {n+} */
	bool needs_blank;   /* starts as false */
};

/* Words of our own, as they are: "APPLY MAILBOX", "*". */
void csync_put_words(struct csync_writer *w, const char *words);
/* Any bytes. */
void csync_put_text(struct csync_writer *w, const char *key, struct bytes text);
/* The same, but a system flag stays an atom. */
void csync_put_flag(struct csync_writer *w, struct bytes flag);
void csync_put_number(struct csync_writer *w, const char *key, uint64_t number);
void csync_open_list(struct csync_writer *w, const char *key);
void csync_open_map(struct csync_writer *w, const char *key);
void csync_close(struct csync_writer *w);
/* The head of a file; the caller sends its SIZE bytes next. GUID is their SHA-1 in hexadecimal. */
void csync_put_file(struct csync_writer *w, struct bytes partition, struct bytes guid, uint64_t size);
void csync_end_line(struct csync_writer *w);

#endif
