/* lost_forwards.c - a table of the latest users who have lost a forward. A further user replaces the oldest entry. */
#include "lost_forwards.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "json.h"
#include "trace.h"

#define MAX_LOST_FORWARD_USERS 10
#define LOST_FORWARD_MEMORY_MS (86400 * 1000)

struct lost_forward {
	char user[256];
	uint64_t count;   /* 0: the entry is unused */
	uint64_t last_ms; /* of the latest loss */
	struct fault why;
};

static pthread_mutex_t lost_forwards_lock = PTHREAD_MUTEX_INITIALIZER;
static struct lost_forward lost_forwards[MAX_LOST_FORWARD_USERS];

static bool is_recent_loss(const struct lost_forward *f, uint64_t now_ms)
{
	return f->count > 0 && now_ms < f->last_ms + LOST_FORWARD_MEMORY_MS;
}

/* The entry of USER, or else the oldest one. */
static struct lost_forward *entry_for_lost_forward(const char *user)
{
	struct lost_forward *oldest = lost_forwards;

	for (struct lost_forward *f = lost_forwards; f < lost_forwards + MAX_LOST_FORWARD_USERS; f++) {
		if (strcmp(f->user, user) == 0)
			return f;
		if (f->last_ms < oldest->last_ms)
			oldest = f;
	}
	return oldest;
}

void lost_forwards_note(struct bytes user, const struct fault *why)
{
	struct lost_forward loss = { .count = 1, .last_ms = clock_mono_ms(), .why = *why };
	struct lost_forward *entry;

	(void)snprintf(loss.user, sizeof(loss.user), "%.*s", BYTES_FMT(user));
	(void)pthread_mutex_lock(&lost_forwards_lock);
	entry = entry_for_lost_forward(loss.user);
	if (is_recent_loss(entry, loss.last_ms) && strcmp(entry->user, loss.user) == 0)
		loss.count += entry->count;
	*entry = loss;
	(void)pthread_mutex_unlock(&lost_forwards_lock);
}

void lost_forwards_json(struct buffer *to)
{
	struct buffer list = { 0 };
	uint64_t now_ms;

	(void)pthread_mutex_lock(&lost_forwards_lock);
	now_ms = clock_mono_ms();
	for (const struct lost_forward *f = lost_forwards; f < lost_forwards + MAX_LOST_FORWARD_USERS; f++) {
		if (!is_recent_loss(f, now_ms))
			continue;
		json_sep(&list);
		buffer_add_u8(&list, '{');
		json_key_string(&list, "user", bytes_of(f->user));
		json_key_u64(&list, "count", f->count);
		json_key_u64(&list, "age_s", (now_ms - f->last_ms) / 1000);
		json_key_string(&list, "why", trace_censor(bytes_of(f->why.what)));
		buffer_add_u8(&list, '}');
	}
	(void)pthread_mutex_unlock(&lost_forwards_lock);
	if (list.n > 0) {
		json_key(to, "lost_forwards");
		buffer_addf(to, "[%.*s]", BYTES_FMT(buffer_bytes(&list)));
	}
	buffer_fini(&list);
}
