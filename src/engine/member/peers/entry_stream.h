/* entry_stream.h - followers are sent the journal. On the writer loop. */
#ifndef ROOST_MEMBER_ENTRY_STREAM_H
#define ROOST_MEMBER_ENTRY_STREAM_H

#include "store.h"

struct link;
struct writer;

/* Send PEER the entries from FROM on. */
void entry_stream_begin(struct writer *w, size_t peer, lsn_t from);
void entry_stream_stop_all(struct writer *w);
/* Send what can be sent. */
void entry_stream_pump(struct link *l);
void entry_stream_pump_all(struct writer *w);
/* A damaged entry that could not be repaired, so that a follower that lacks it needs a snapshot; 0: none. */
lsn_t entry_stream_unsendable(const struct writer *w);
/* L ends. */
void entry_stream_end(struct link *l);
/* The follower has the entries up to LSN on its disk. */
void entry_stream_note_ack(struct link *l, lsn_t lsn);

#endif
