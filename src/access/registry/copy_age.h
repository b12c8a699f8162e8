/* copy_age.h - decides whether a daemon's copy of the registry is behind (docs/internals/accounts.md). Pure.
 *
 * The loop of the connection to the directory reports the events. Readers on any thread compute the result from the
 * clock without a lock, so it stays correct while that loop or the registry's thread is stalled. A zeroed struct
 * belongs to a process that follows no directory, and is never behind. Times are those of clock_mono_ms(). */
#ifndef ROOST_REGISTRY_COPY_AGE_H
#define ROOST_REGISTRY_COPY_AGE_H

#include <stdatomic.h>
#include <stdint.h>

/* How long a received change may stay unstored. Earlier releases' commands report success after one second. */
#define COPY_MAX_LAG_MS 500
/* How long an attempt to connect may take before the directory counts as down. */
#define COPY_CONNECT_MS 3000

struct copy_age {
	atomic_uint_fast64_t unstored;          /* batches that the registry's thread has yet to store */
	atomic_uint_fast64_t unstored_since_ms; /* none of them was received earlier */
	atomic_uint_fast64_t lease_end_ms;
	atomic_uint_fast64_t down_from_ms; /* the directory counts as down from then on */
	atomic_bool needs_comparison;      /* changes may have been missed */
	atomic_bool is_in_debt;            /* the daemon has confirmed changes that only a comparison can bring */
};

/* The daemon tries to connect, at its start or after a loss. */
void copy_age_connecting(struct copy_age *a, uint64_t now_ms);
/* The directory is connected. */
void copy_age_connected(struct copy_age *a);
/* The directory is down or cannot serve its registry. The copy then answers at any age, unless it is known to lack
 * changes. */
void copy_age_unreachable(struct copy_age *a);
/* The directory has answered a command, and so has sent all earlier changes. END_MS counts from its sending. */
void copy_age_renew_lease(struct copy_age *a, uint64_t end_ms);
/* The directory has sent something. That cannot revive a lease, because it may have waited while the process was
 * frozen. */
void copy_age_extend_lease(struct copy_age *a, uint64_t now_ms, uint64_t end_ms);

/* The copy may lack changes that will not be sent again. IS_CONFIRMED: the daemon has confirmed them. */
void copy_age_missed(struct copy_age *a, bool is_confirmed);
/* The copy has every record that the directory had at the start of the comparison. */
void copy_age_compared(struct copy_age *a);

/* A batch of changes has arrived. Exactly one call of the second function follows, on any thread. */
void copy_age_received(struct copy_age *a, uint64_t now_ms);
void copy_age_stored(struct copy_age *a, uint64_t received_ms);

/* Any thread. An upper bound of the time that the oldest unstored batch has waited. */
uint64_t copy_age_lag_ms(const struct copy_age *a, uint64_t now_ms);
bool copy_age_is_behind(const struct copy_age *a, uint64_t now_ms);

#endif
