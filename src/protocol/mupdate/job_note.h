/* job_note.h - the codes with which the note of a move may begin. */
#ifndef ROOST_PROTOCOL_MUPDATE_JOB_NOTE_H
#define ROOST_PROTOCOL_MUPDATE_JOB_NOTE_H

/* The rest of the note names messages that have arrived damaged. Such a note outlasts the commit. */
#define JOB_NOTE_DAMAGED "[DAMAGED]"

#endif
