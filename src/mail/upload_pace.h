/* upload_pace.h - limits the rate at which one user stores large messages while others are writing.
 *
 * A message is one journal entry, so every commit of its partition waits while it is written and replicated. That is
 * harmless now and then, but a client that uploads without pause would slow down everybody. Any thread. */
#ifndef ROOST_MAIL_UPLOAD_PACE_H
#define ROOST_MAIL_UPLOAD_PACE_H

#include <stdatomic.h>

#include "bytes.h"

#define UPLOAD_PACE_SLOTS 4096

/* Zero-initialise. Users are known by a hash, so two who upload at the same time may rarely share their rate. */
struct upload_pace {
	atomic_uint_fast64_t paid_until_ms[UPLOAD_PACE_SLOTS];
	atomic_uint_fast64_t last_writer;
	atomic_uint_fast64_t shared_until_ms;
};

/* USER submits a change of any size. USER is empty for a delivery. */
void upload_pace_note_write(struct upload_pace *p, struct bytes user, uint64_t now_ms);
/* Charge USER for SIZE bytes at RATE bytes a second (0: no limit), of which BURST bytes may be saved up. Returns the
 * time from which the bytes may be stored. */
uint64_t upload_pace_charge(struct upload_pace *p, struct bytes user, uint64_t size, uint64_t rate, uint64_t burst,
                            uint64_t now_ms);

#endif
