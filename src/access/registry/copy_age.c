/* copy_age.c - each function writes its fields in an order that lets a concurrent reader only overestimate the age. */
#include "copy_age.h"

#include <assert.h>

void copy_age_connecting(struct copy_age *a, uint64_t now_ms)
{
	a->down_from_ms = now_ms + COPY_CONNECT_MS;
}

void copy_age_connected(struct copy_age *a)
{
	a->down_from_ms = UINT64_MAX;
}

void copy_age_unreachable(struct copy_age *a)
{
	a->down_from_ms = 0;
}

void copy_age_renew_lease(struct copy_age *a, uint64_t end_ms)
{
	if (end_ms > a->lease_end_ms)
		a->lease_end_ms = end_ms;
}

void copy_age_extend_lease(struct copy_age *a, uint64_t now_ms, uint64_t end_ms)
{
	if (now_ms < a->lease_end_ms)
		copy_age_renew_lease(a, end_ms);
}

void copy_age_missed(struct copy_age *a, bool is_confirmed)
{
	a->needs_comparison = true;
	if (is_confirmed)
		a->is_in_debt = true;
}

void copy_age_compared(struct copy_age *a)
{
	a->is_in_debt = false;
	a->needs_comparison = false;
}

void copy_age_received(struct copy_age *a, uint64_t now_ms)
{
	if (a->unstored == 0)
		a->unstored_since_ms = now_ms;
	a->unstored++;
}

/* Batches are stored in order, so the next one was not received before this one. */
void copy_age_stored(struct copy_age *a, uint64_t received_ms)
{
	assert(a->unstored > 0);
	a->unstored_since_ms = received_ms;
	a->unstored--;
}

uint64_t copy_age_lag_ms(const struct copy_age *a, uint64_t now_ms)
{
	const uint64_t since_ms = a->unstored > 0 ? a->unstored_since_ms : now_ms;

	return now_ms > since_ms ? now_ms - since_ms : 0;
}

bool copy_age_is_behind(const struct copy_age *a, uint64_t now_ms)
{
	if (copy_age_lag_ms(a, now_ms) >= COPY_MAX_LAG_MS || a->is_in_debt)
		return true;
	return now_ms < a->down_from_ms && (a->needs_comparison || now_ms >= a->lease_end_ms);
}
