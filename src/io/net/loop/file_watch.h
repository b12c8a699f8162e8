/* file_watch.h - reports changes of files, so that an idle loop need not poll them often. The kernel does not see
 * changes that another host makes, so the owner still checks now and then. On the loop's thread. */
#ifndef ROOST_NET_FILE_WATCH_H
#define ROOST_NET_FILE_WATCH_H

#include "loop.h"

struct file_watch;

enum file_watch_kind {
	FILE_WATCH_CONTENT, /* a file is written, replaced or removed; refused if that might go unnoticed */
	FILE_WATCH_ENTRIES, /* a directory gets a new entry */
};

/* CHANGED(ARG) is called after one or more changes. NULL if the system refuses; the other functions accept that. */
struct file_watch *file_watch_new(struct loop *l, loop_fn *changed, void *arg);
/* Watch what is at PATH now. Repeat the call after a change, which may have replaced it. False: it is not watched. */
bool file_watch_add(struct file_watch *w, const char *path, enum file_watch_kind kind);
void file_watch_free(struct file_watch **w);

#endif
