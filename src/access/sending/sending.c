/* sending.c - finds the limits of a user, counts against them, and remembers refusals for the status. */
#include "sending.h"

#include <openssl/sha.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "clock.h"
#include "device.h"
#include "json.h"
#include "log.h"
#include "metric.h"
#include "registry.h"
#include "send_limit.h"
#include "sent_counts.h"
#include "user_name.h"

#define MAX_REFUSED_SENDERS 20
#define REFUSAL_MEMORY_MS (3600 * 1000)

static const struct {
	const char *noun, *key;
} sending_scopes[SENDING_SCOPES] = {
	[SENDING_USER] = { "user", "user_max_sent_per_hour" },
	[SENDING_DOMAIN] = { "domain", "domain_max_sent_per_hour" },
};

struct hourly_limit {
	enum sending_scope scope;
	char name[REGISTRY_MAX_KEY + 1], subject[DOMAIN_MAX_LENGTH + 2];
	uint64_t max; /* 0: none */
	bool is_locked;
	bool is_of_device; /* NAME is its identity */
};

static struct {
	pthread_mutex_t lock; /* guards all below */
	uint64_t total;
	struct refused_sender {
		struct hourly_limit limit;
		uint64_t at_ms, logged_ms;
	} at[MAX_REFUSED_SENDERS];
} refusals = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* RECORD may be NULL. */
static uint64_t limit_in_force(const struct config *config, enum sending_scope scope, const json_t *record)
{
	return json_object_get(record, SENDING_LIMIT_FIELD) != NULL ? json_get_number(record, SENDING_LIMIT_FIELD)
	                                                            : config_number(config, sending_scopes[scope].key);
}

/* A user of users_file need not have an account. Keys are never removed, so they must not contain a name. */
static void name_subject_without_account(const struct config *config, struct bytes user, struct hourly_limit *l)
{
	uint8_t digest[SHA256_DIGEST_LENGTH] = { 0 };
	struct buffer lower = { 0 };

	user_name_lower(user_name_short(config, user), &lower);
	(void)SHA256(lower.p, lower.n, digest);
	bytes_write_hex(l->subject, bytes_make(digest, ACCOUNT_ID_LENGTH / 2));
	buffer_fini(&lower);
}

static void find_account_limit(struct registry_txn *t, const struct config *config, struct bytes user,
                               struct hourly_limit *l)
{
	struct account a;
	const bool has_account = login_account_follow(t, config, user, &a);

	*l = (struct hourly_limit){ .scope = SENDING_USER,
		                    .max = limit_in_force(config, SENDING_USER, has_account ? a.record : NULL),
		                    .is_locked = has_account && account_is_locked(&a) };
	(void)snprintf(l->name, sizeof(l->name), "%.*s", BYTES_FMT(has_account ? bytes_of(a.name) : user));
	if (has_account)
		(void)snprintf(l->subject, sizeof(l->subject), "%s", a.id);
	else
		name_subject_without_account(config, user, l);
}

static void find_user_limit(struct registry_txn *t, const struct config *config, struct bytes user,
                            struct hourly_limit *l)
{
	struct device d;

	if (!device_by_identity(t, user, &d)) {
		find_account_limit(t, config, user, l);
		return;
	}
	*l = (struct hourly_limit){ .scope = SENDING_USER,
		                    .max = limit_in_force(config, SENDING_USER, d.record),
		                    .is_of_device = true };
	device_write_identity(&d, l->name);
	(void)snprintf(l->subject, sizeof(l->subject), "%s", d.id);
}

static void find_domain_limit(struct registry_txn *t, const struct config *config, struct bytes domain,
                              struct hourly_limit *l)
{
	struct buffer name = { 0 };

	*l = (struct hourly_limit){ .scope = SENDING_DOMAIN };
	if (domain.n > 0 && domain_normalize(domain, &name, NULL)) {
		l->max = limit_in_force(config, SENDING_DOMAIN, domain_find(t, domain));
		(void)snprintf(l->name, sizeof(l->name), "%.*s", BYTES_FMT(buffer_bytes(&name)));
		(void)snprintf(l->subject, sizeof(l->subject), "%s", domain_id(t, buffer_bytes(&name)));
	}
	buffer_fini(&name);
}

static void find_hourly_limits(struct registry_txn *t, const struct config *config, struct bytes user,
                               struct hourly_limit limits_r[SENDING_SCOPES])
{
	find_user_limit(t, config, user, &limits_r[SENDING_USER]);
	find_domain_limit(t, config, domain_of_user(config, bytes_of(limits_r[SENDING_USER].name)),
	                  &limits_r[SENDING_DOMAIN]);
}

/* Returns whether to log it, which is once a period for each sender. */
static bool remember_refusal(const struct hourly_limit *l)
{
	const uint64_t now = clock_mono_ms();
	struct refused_sender *r = refusals.at;
	bool is_known = false, is_logged;

	(void)pthread_mutex_lock(&refusals.lock);
	refusals.total++;
	for (size_t i = 0; i < MAX_REFUSED_SENDERS && !is_known; i++) {
		is_known = strcmp(refusals.at[i].limit.subject, l->subject) == 0;
		if (is_known || refusals.at[i].at_ms < r->at_ms)
			r = &refusals.at[i];
	}
	is_logged = !is_known || r->limit.max != l->max || now - r->logged_ms >= SEND_PERIOD_MS;
	*r = (struct refused_sender){ *l, now, is_logged ? now : r->logged_ms };
	(void)pthread_mutex_unlock(&refusals.lock);
	return is_logged;
}

static bool refuse_sending(const struct hourly_limit *l, struct bytes user, uint32_t count, struct fault *why)
{
	const char *noun = l->is_of_device ? "device" : sending_scopes[l->scope].noun;

	if (remember_refusal(l))
		log_event(LOG_WARNING, "sending.limit.reached", LOG_BYTES("user", user), LOG_STR("scope", noun),
		          LOG_U64("limit", l->max));
	if (count > l->max)
		return fault_set(why, FAULT_CLIENT,
		                 "the message has %u recipients, but the %s may send to only %llu an hour", count, noun,
		                 (unsigned long long)l->max);
	return fault_set(why, FAULT_LIMIT, "the %s has reached the limit of %llu recipients an hour; try again later",
	                 noun, (unsigned long long)l->max);
}

void sending_refund(const struct sending_charge *charge, uint32_t count)
{
	for (size_t i = 0; i < SENDING_SCOPES && count > 0; i++) {
		if (charge->subjects[i][0] != '\0')
			sent_counts_subtract(charge->subjects[i], count, charge->at_ms);
	}
}

static uint64_t share_of_limit(const struct hourly_limit *l, enum sending_cause cause)
{
	return cause == SENDING_BY_STRANGER ? l->max - l->max / 10 : l->max;
}

/* NULL: all limits allow COUNT more recipients. */
static const struct hourly_limit *find_reached_limit(struct registry_txn *t, const struct hourly_limit *limits,
                                                     uint32_t count, enum sending_cause cause)
{
	for (const struct hourly_limit *l = limits; l < limits + SENDING_SCOPES; l++) {
		if (l->max > 0 && sent_counts_read(t, l->subject) + count > share_of_limit(l, cause))
			return l;
	}
	return NULL;
}

/* The limits are checked first, so that a refusal by the domain's limit causes no updates of the registry. */
bool sending_charge(const struct config *config, struct bytes user, uint32_t count, enum sending_cause cause,
                    struct sending_charge *charge_r, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct hourly_limit limits[SENDING_SCOPES];
	const struct hourly_limit *reached;

	*charge_r = (struct sending_charge){ .at_ms = clock_mono_ms() };
	find_hourly_limits(t, config, user, limits);
	reached = find_reached_limit(t, limits, count, cause);
	for (const struct hourly_limit *l = limits; reached == NULL && l < limits + SENDING_SCOPES; l++) {
		if (l->max == 0)
			continue;
		if (sent_counts_add(t, l->subject, count, share_of_limit(l, cause), charge_r->at_ms))
			memcpy(charge_r->subjects[l->scope], l->subject, sizeof(l->subject));
		else
			reached = l;
	}
	registry_end(&t);
	if (reached == NULL)
		return true;
	sending_refund(charge_r, count);
	return refuse_sending(reached, user, count, why);
}

bool sending_check(const struct config *config, struct bytes user, uint32_t count, struct fault *why)
{
	struct registry_txn *t = registry_read();
	struct hourly_limit limits[SENDING_SCOPES];
	const struct hourly_limit *reached;

	find_hourly_limits(t, config, user, limits);
	reached = find_reached_limit(t, limits, count, SENDING_BY_USER);
	registry_end(&t);
	return reached == NULL || refuse_sending(reached, user, count, why);
}

uint32_t sending_max_recipients(const struct config *config, struct bytes user)
{
	struct registry_txn *t = registry_read();
	struct hourly_limit limits[SENDING_SCOPES];
	uint32_t max = UINT32_MAX;

	find_hourly_limits(t, config, user, limits);
	registry_end(&t);
	for (size_t i = 0; i < SENDING_SCOPES; i++) {
		if (limits[i].max > 0 && limits[i].max < max)
			max = (uint32_t)limits[i].max;
	}
	return max;
}

/* The operator has dealt with a refusal if they have changed the limit or locked the account. */
static bool refusal_needs_attention(const struct config *config, const struct refused_sender *r)
{
	struct registry_txn *t;
	struct hourly_limit now;

	if (r->limit.max == 0 || clock_mono_ms() - r->at_ms >= REFUSAL_MEMORY_MS)
		return false;
	t = registry_read();
	if (r->limit.scope == SENDING_USER)
		find_user_limit(t, config, bytes_of(r->limit.name), &now);
	else
		find_domain_limit(t, config, bytes_of(r->limit.name), &now);
	registry_end(&t);
	return now.max == r->limit.max && !now.is_locked && strcmp(now.subject, r->limit.subject) == 0;
}

void sending_status_json(const struct config *config, struct buffer *to)
{
	json_key(to, "sending_limited");
	buffer_add_u8(to, '[');
	for (size_t i = 0; i < MAX_REFUSED_SENDERS; i++) {
		struct refused_sender r;

		(void)pthread_mutex_lock(&refusals.lock);
		r = refusals.at[i];
		(void)pthread_mutex_unlock(&refusals.lock);
		if (!refusal_needs_attention(config, &r))
			continue;
		json_sep(to);
		buffer_add_u8(to, '{');
		json_key_string(to, sending_scopes[r.limit.scope].noun, bytes_of(r.limit.name));
		if (r.limit.is_of_device)
			json_key_string(to, "device", bytes_of(r.limit.name + strlen(DEVICE_PREFIX)));
		json_key_u64(to, "limit", r.limit.max);
		buffer_add_u8(to, '}');
	}
	buffer_add_u8(to, ']');
}

void sending_metrics(struct buffer *to)
{
	(void)pthread_mutex_lock(&refusals.lock);
	metric_add(to, "roost_sending_limited_total", refusals.total);
	(void)pthread_mutex_unlock(&refusals.lock);
}
