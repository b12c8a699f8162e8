/* send_limit.c - each user has a ring of five-minute periods. Users who have sent nothing for an hour are forgotten. */
#include "send_limit.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "list.h"
#include "map.h"

struct sending_user {
	struct list by_age;
	char *name;
	uint64_t period; /* the newest in COUNTS */
	uint32_t counts[SEND_PERIODS];
};

struct send_limit {
	pthread_mutex_t lock; /* guards all below */
	struct map users;     /* struct sending_user by name; owned */
	struct list by_age;
};

static void forget_senders_before(struct send_limit *l, uint64_t period)
{
	LIST_EACH(at, &l->by_age)
	{
		struct sending_user *u = LIST_OBJECT(at, struct sending_user, by_age);

		if (u->period + SEND_PERIODS > period)
			break;
		list_remove(at);
		(void)map_take(&l->users, bytes_of(u->name));
		free(u->name);
		free(u);
	}
}

static struct sending_user *sender_in_period(struct send_limit *l, struct bytes name, uint64_t period)
{
	struct sending_user *u = map_get(&l->users, name);

	if (u == NULL) {
		u = must_alloc(sizeof(*u));
		*u = (struct sending_user){ .name = bytes_to_str(name), .period = period };
		list_init(&u->by_age);
		(void)map_put(&l->users, name, u);
	}
	while (u->period < period)
		u->counts[++u->period % SEND_PERIODS] = 0;
	list_remove(&u->by_age);
	list_push(&l->by_age, &u->by_age);
	return u;
}

bool send_limit_take(struct send_limit *l, struct bytes user, uint32_t count, uint64_t max, uint64_t now_ms)
{
	const uint64_t period = now_ms / SEND_PERIOD_MS;
	struct sending_user *u;
	uint64_t total = count;

	(void)pthread_mutex_lock(&l->lock);
	forget_senders_before(l, period);
	u = sender_in_period(l, user, period);
	for (size_t i = 0; i < SEND_PERIODS; i++)
		total += u->counts[i];
	if (total <= max)
		u->counts[period % SEND_PERIODS] += count;
	(void)pthread_mutex_unlock(&l->lock);
	return total <= max;
}

void send_limit_refund(struct send_limit *l, struct bytes user, uint32_t count, uint64_t taken_ms)
{
	const uint64_t period = taken_ms / SEND_PERIOD_MS;
	struct sending_user *u;

	(void)pthread_mutex_lock(&l->lock);
	u = map_get(&l->users, user);
	if (u != NULL && period + SEND_PERIODS > u->period && u->counts[period % SEND_PERIODS] >= count)
		u->counts[period % SEND_PERIODS] -= count;
	(void)pthread_mutex_unlock(&l->lock);
}

void send_limit_read(struct send_limit *l, struct bytes user, uint64_t now_ms, uint32_t counts_r[SEND_PERIODS])
{
	const uint64_t now = now_ms / SEND_PERIOD_MS;
	const struct sending_user *u;

	(void)pthread_mutex_lock(&l->lock);
	u = map_get(&l->users, user);
	for (uint64_t age = 0; age < SEND_PERIODS; age++) {
		const bool is_kept = u != NULL && age <= now && now - age <= u->period &&
		                     now - age + SEND_PERIODS > u->period;

		counts_r[age] = is_kept ? u->counts[(now - age) % SEND_PERIODS] : 0;
	}
	(void)pthread_mutex_unlock(&l->lock);
}

struct send_limit *send_limit_new(void)
{
	struct send_limit *l = must_calloc(1, sizeof(*l));

	(void)pthread_mutex_init(&l->lock, NULL);
	list_init(&l->by_age);
	return l;
}

void send_limit_free(struct send_limit **l)
{
	if (*l == NULL)
		return;
	forget_senders_before(*l, UINT64_MAX);
	map_fini(&(*l)->users);
	(void)pthread_mutex_destroy(&(*l)->lock);
	free(*l);
	*l = NULL;
}
