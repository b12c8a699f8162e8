/* stop_note.h - what a daemon leaves for its next process, so that a clean restart need not check all users again.
 *
 * A note is valid only for the same release, configuration and copy of the registry, and for the same STATE, which
 * identifies the caller's other data. A note that is missing, damaged or invalid only costs the full check, so no
 * failure is reported. Both functions block, and the registry must not be receiving changes. */
#ifndef ROOST_ACCESS_REGISTRY_STOP_NOTE_H
#define ROOST_ACCESS_REGISTRY_STOP_NOTE_H

#include "buffer.h"
#include "config.h"

void stop_note_write(const struct config *config, const char *name, struct bytes state, struct bytes content);
/* Remove the note, and put its content into the empty buffer TO. False: there was no valid one. */
bool stop_note_take(const struct config *config, const char *name, struct bytes state, struct buffer *to);

#endif
