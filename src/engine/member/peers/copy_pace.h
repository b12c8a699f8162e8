/* copy_pace.h - derives the speed of copying from the delay of commits. It has no clock and no lock.
 *
 * Commits that no copy has disturbed set the standard. The rate falls when commits repeatedly take much longer, and
 * rises with the others, so that about one in a hundred is late. Copying pauses briefly to renew the standard, because
 * commits also become slower for other reasons. */
#ifndef ROOST_MEMBER_COPY_PACE_H
#define ROOST_MEMBER_COPY_PACE_H

#include <stdint.h>

#define COPY_PACE_SAMPLES 256
/* Bytes a second. A busy server must still get its second copy. */
#define COPY_PACE_MIN_RATE (64u << 20)

/* Zero-initialize. */
struct copy_pace {
	uint64_t quiet_ns[COPY_PACE_SAMPLES]; /* the delays of undisturbed commits, in a ring */
	uint64_t quiet_count;
	uint64_t limit_ns; /* a commit that takes longer is late; 0: it must be computed again */
	uint64_t debt;     /* rises with each late commit that is tolerated, and falls with every commit */

	double rate; /* bytes a second; 0: no limit */
	uint64_t committed_ns, lowered_ns, copied_ns;
	uint64_t paused_until_ns, spent_until_ns;

	double speed; /* achieved recently */
	uint64_t period_ns, period_bytes;
};

void copy_pace_note_commit(struct copy_pace *p, uint64_t began_ns, uint64_t now_ns);
/* BYTES were copied. CEILING is in bytes a second, or 0. */
void copy_pace_note_copy(struct copy_pace *p, uint64_t bytes, uint64_t ceiling, uint64_t now_ns);
/* The time from which more may be copied. */
uint64_t copy_pace_next_ns(const struct copy_pace *p);

#endif
