/* inflight.c - atomic counters for the daemon, each domain and each user. A domain has the same kind of account as a
 * user. The lock is taken only to find or remove an account. */
#include "inflight.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "fair_load.h"

/* For the command around a message, or the trace fields in front of it. */
#define MESSAGE_OVERHEAD (32u << 10)
#define DOMAIN_TO_FREE_RATIO 3
#define OPERATOR_FRACTION 16

struct inflight_user {
	atomic_size_t refs;
	atomic_uint_fast64_t now, buffered;
	struct inflight_user *domain; /* a counted reference; NULL for a domain, and for clients without a login */
	uint32_t domain_key;
	char name[];
};

static pthread_mutex_t users_lock = PTHREAD_MUTEX_INITIALIZER;

void inflight_configure(struct inflight *f, const struct config *config)
{
	const uint64_t max = config_number(config, "max_inflight");
	const uint64_t percent = config_number(config, "max_inflight_user_percent");

	atomic_store(&f->max, max);
	atomic_store(&f->user_max, percent == 0 ? max : max / 100 * percent);
	atomic_store(&f->message_max, config_number(config, "maxmessagesize") + MESSAGE_OVERHEAD);
}

static const char *domain_account_name(const char *user)
{
	const char *at = strrchr(user, '@');

	return at != NULL ? at : "@";
}

static bool is_domain_account(const struct inflight_user *account)
{
	return account->domain == NULL && account->name[0] == '@';
}

/* With the lock. */
static struct inflight_user *refer_to_account(struct inflight *f, const char *name)
{
	const struct bytes key = bytes_of(name);
	struct inflight_user *user = map_get(&f->users, key);

	if (user == NULL) {
		user = must_calloc(1, sizeof(*user) + key.n + 1);
		memcpy(user->name, name, key.n);
		user->domain_key = fair_domain_of(fair_key(key));
		if (domain_account_name(name) == name)
			f->domains++;
		else if (key.n > 0)
			user->domain = refer_to_account(f, domain_account_name(name));
		(void)map_put(&f->users, key, user);
	}
	(void)atomic_fetch_add(&user->refs, 1);
	return user;
}

struct inflight_user *inflight_user_get(struct inflight *f, const char *name)
{
	struct inflight_user *user;

	(void)pthread_mutex_lock(&users_lock);
	user = refer_to_account(f, name);
	(void)pthread_mutex_unlock(&users_lock);
	return user;
}

void inflight_user_release(struct inflight *f, struct inflight_user **user_p)
{
	struct inflight_user *user = *user_p;
	size_t refs;

	if (user == NULL)
		return;
	*user_p = NULL;
	/* The last reference is dropped under the lock, so that nobody finds the user meanwhile. */
	for (refs = atomic_load(&user->refs); refs > 1;) {
		if (atomic_compare_exchange_weak(&user->refs, &refs, refs - 1))
			return;
	}
	(void)pthread_mutex_lock(&users_lock);
	while (user != NULL && atomic_fetch_sub(&user->refs, 1) == 1) {
		struct inflight_user *domain = user->domain;

		f->domains -= is_domain_account(user);
		(void)map_take(&f->users, bytes_of(user->name));
		free(user);
		user = domain;
		if (f->users.n == 0)
			map_fini(&f->users);
	}
	(void)pthread_mutex_unlock(&users_lock);
}

/* The limit for the daemon's total. Users leave room for one delivery. A budget that is too small for the largest
 * messages is stretched, so that one user cannot fill it. */
static uint64_t total_limit(const struct inflight *f, bool is_for_user)
{
	const uint64_t max = atomic_load(&f->max), user_max = atomic_load(&f->user_max);
	const uint64_t message = atomic_load(&f->message_max), reserved = is_for_user ? message : 0;
	const uint64_t least = (user_max < max ? user_max : 0) + 2 * message;

	return max > least + reserved ? max - reserved : least;
}

/* The limit does not apply while the daemon holds no more than one user's share and another user's message. */
static bool is_domain_over_share(const struct inflight *f, const struct inflight_user *user)
{
	const struct inflight_user *domain = user == NULL || is_domain_account(user) ? user : user->domain;
	const uint64_t all = f->now + f->buffered, user_max = f->user_max, message = f->message_max;
	uint64_t limit;

	if (domain == NULL || user_max >= f->max || all <= MAX(user_max, message) + message)
		return false;
	limit = total_limit(f, true);
	if (domain->domain_key != FAIR_OPERATOR)
		limit -= limit / OPERATOR_FRACTION;
	else if (f->domains == 1)
		return false;
	return all + (domain->now + domain->buffered) / DOMAIN_TO_FREE_RATIO > limit;
}

static void remove_bytes(struct inflight *f, struct inflight_user *user, uint64_t n)
{
	(void)atomic_fetch_sub(&f->now, n);
	for (; user != NULL; user = user->domain)
		(void)atomic_fetch_sub(&user->now, n);
}

static const char inflight_user_refusal[] =
	"you have too much data in transit, try later (limit: max_inflight_user_percent)";

enum cause inflight_cause(const char *refusal)
{
	return refusal == inflight_user_refusal ? CAUSE_USER_LIMIT : CAUSE_MEMORY_LIMIT;
}

/* Add MORE bytes. Returns the refusal if they do not fit, else NULL. */
static const char *add_bytes(struct inflight *f, struct inflight_user *user, uint64_t more)
{
	const uint64_t message = atomic_load(&f->message_max), user_max = atomic_load(&f->user_max);
	const uint64_t all = atomic_fetch_add(&f->now, more) + more;
	const uint64_t own = user == NULL ? 0 : atomic_fetch_add(&user->now, more) + more;
	const char *refusal;

	if (user != NULL && user->domain != NULL)
		(void)atomic_fetch_add(&user->domain->now, more);
	if (own > message && !is_domain_account(user) && own + atomic_load(&user->buffered) > user_max &&
	    user_max < atomic_load(&f->max))
		refusal = inflight_user_refusal;
	else if (all > message && all + atomic_load(&f->buffered) > total_limit(f, user != NULL))
		refusal = "too many messages at once, try later (limit: max_inflight)";
	else if (all > message && is_domain_over_share(f, user))
		refusal = "your domain has too much data in transit, try later (limit: max_inflight)";
	else
		return NULL;
	remove_bytes(f, user, more);
	return refusal;
}

bool inflight_charge(struct inflight *f, struct inflight_user *user, struct inflight_share *s, uint64_t n)
{
	if (s->bytes > 0)
		user = s->user;
	if (n > s->bytes) {
		s->refusal = add_bytes(f, user, n - s->bytes);
		if (s->refusal != NULL)
			return false;
		if (s->bytes == 0 && user != NULL)
			(void)atomic_fetch_add(&user->refs, 1);
		s->user = user;
	} else if (n < s->bytes) {
		remove_bytes(f, user, s->bytes - n);
		if (n == 0)
			inflight_user_release(f, &s->user);
	}
	s->bytes = n;
	return true;
}

bool inflight_set(struct inflight *f, struct inflight_share *s, uint64_t n)
{
	return inflight_charge(f, NULL, s, n);
}

bool inflight_move_to_domain(struct inflight *f, struct inflight_share *s, const char *user)
{
	struct inflight_user *domain = inflight_user_get(f, domain_account_name(user));
	const uint64_t n = s->bytes;
	const bool fits = inflight_set(f, s, 0) && inflight_charge(f, domain, s, n);

	inflight_user_release(f, &domain);
	return fits;
}

/* Names without a domain include the daemons' own, which must not make a site with one domain look contested. */
void inflight_note_input(const struct inflight_user *user)
{
	if (user != NULL && user->domain_key != FAIR_OPERATOR)
		fair_load_note_request(user->domain_key);
}

void inflight_count_buffers(struct inflight *f, struct inflight_user *user, uint64_t before, uint64_t n)
{
	/* The difference wraps around when the buffers shrink. */
	(void)atomic_fetch_add(&f->buffered, n - before);
	for (; user != NULL; user = user->domain)
		(void)atomic_fetch_add(&user->buffered, n - before);
}

bool inflight_is_exhausted(const struct inflight *f, const struct inflight_user *user)
{
	return atomic_load(&f->now) + atomic_load(&f->buffered) >= atomic_load(&f->max) ||
	       is_domain_over_share(f, user) ||
	       (user != NULL && atomic_load(&user->now) + atomic_load(&user->buffered) >= atomic_load(&f->user_max));
}
