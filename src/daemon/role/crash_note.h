/* crash_note.h - the signal handler that leaves a note of a crash or a hang for the daemon's next process. */
#ifndef ROOST_DAEMON_ROLE_CRASH_NOTE_H
#define ROOST_DAEMON_ROLE_CRASH_NOTE_H

#include <stdint.h>

/* Handle the signals of a crash. Call it before a store is opened: the store's handlers must see a signal first, as a
 * damaged file is not the fault of an input. PATH, which may be empty, is borrowed for good. Each line of that file is
 * a crash (crash_records.h) without "daemon", and supersedes the line before it. */
void crash_note_install(const char *path);
/* Set the field "cleared" of a future note. Any thread. */
void crash_note_set_cleared(uint64_t version);

#endif
