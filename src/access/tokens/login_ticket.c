/* login_ticket.c - issues, verifies and renews tickets. The format is in docs/internals/login-process.md. */
#include "login_ticket.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base64.h"
#include "cause.h"
#include "clock.h"
#include "cursor.h"
#include "keyring.h"
#include "login_secret.h"
#include "names.h"
#include "registry.h"
#include "registry_position.h"
#include "ticket_key.h"
#include "url_token.h"

#define TICKET_FORMAT 1
#define TICKET_SALT_SIZE 16
/* Sessions survive an outage of the login process of this length. It is also the lifetime of an event's id in JMAP. */
#define TICKET_RENEWABLE_S 86400
#define MAX_TICKET_CLOCKS 256

struct ticket_time {
	uint64_t issuer; /* random for each process; 0: none */
	uint64_t ms;     /* on its monotonic clock */
};

static struct {
	pthread_mutex_t lock; /* guards the rest */
	uint64_t own_id;
	struct issuer_clock {
		struct ticket_time reading;
		uint64_t received_ms;
	} known[MAX_TICKET_CLOCKS];
} ticket_clocks = { .lock = PTHREAD_MUTEX_INITIALIZER };

struct opened_ticket {
	struct ticket_time issued;
	uint64_t issued_s, lifetime_s;
	uint64_t position; /* of the issuer's copy of the registry */
	char service[16];
	struct permit *permit; /* owned */
};

void ticket_clock_write(struct buffer *to)
{
	uint8_t random[URL_KEY_SIZE];

	(void)pthread_mutex_lock(&ticket_clocks.lock);
	if (ticket_clocks.own_id == 0 && url_key_make(random))
		memcpy(&ticket_clocks.own_id, random, sizeof(ticket_clocks.own_id));
	buffer_addf(to, "%llu.%llu", (unsigned long long)ticket_clocks.own_id, (unsigned long long)clock_mono_ms());
	(void)pthread_mutex_unlock(&ticket_clocks.lock);
}

static struct ticket_time parse_ticket_time(struct bytes text)
{
	struct ticket_time t;

	if (bytes_to_u64(bytes_cut(&text, '.'), UINT64_MAX, &t.issuer) && bytes_to_u64(text, INT64_MAX, &t.ms))
		return t;
	return (struct ticket_time){ 0 };
}

/* Returns the oldest entry if ISSUER has none. The lock is held. */
static struct issuer_clock *find_issuer_clock(uint64_t issuer)
{
	struct issuer_clock *oldest = ticket_clocks.known;

	for (struct issuer_clock *k = oldest; k < ticket_clocks.known + MAX_TICKET_CLOCKS; k++) {
		if (k->reading.issuer == issuer)
			return k;
		if (k->received_ms < oldest->received_ms)
			oldest = k;
	}
	return oldest;
}

void ticket_clock_learn(struct bytes reading)
{
	const struct ticket_time t = parse_ticket_time(reading);

	(void)pthread_mutex_lock(&ticket_clocks.lock);
	if (t.issuer != 0)
		*find_issuer_clock(t.issuer) = (struct issuer_clock){ t, clock_mono_ms() };
	(void)pthread_mutex_unlock(&ticket_clocks.lock);
}

/* The present time on the clock of ISSUER, or 0 if that is unknown. */
static uint64_t issuer_now_ms(uint64_t issuer)
{
	const struct issuer_clock *k;
	uint64_t ms = 0;

	(void)pthread_mutex_lock(&ticket_clocks.lock);
	if (issuer == ticket_clocks.own_id)
		ms = clock_mono_ms();
	else if ((k = find_issuer_clock(issuer))->reading.issuer == issuer)
		ms = k->reading.ms + (clock_mono_ms() - k->received_ms);
	(void)pthread_mutex_unlock(&ticket_clocks.lock);
	return issuer != 0 ? ms : 0;
}

void ticket_issue(const struct config *c, const char *service, const struct permit *p, struct buffer *to)
{
	struct buffer content = { 0 }, sealed = { 0 };
	uint8_t salt[URL_KEY_SIZE];
	struct permit shown = *p;
	struct seal_key key;

	if (!url_key_make(salt) || !ticket_key_derive(c, 0, bytes_make(salt, TICKET_SALT_SIZE), key.secret))
		abort(); /* a login process does not start without the key */
	buffer_add_varint(&content, (uint64_t)clock_wall_s());
	buffer_add_varint(&content, config_number(c, "ticket_lifetime_s"));
	buffer_add_varint(&content, registry_position());
	buffer_add_str(&content, service);
	buffer_add_u8(&content, '\0'); /* release 0.4.0 ignores the rest of this word */
	ticket_clock_write(&content);
	buffer_add_u8(&content, ' ');
	if (p->sends_serial && !p->is_blinded)
		shown.secret = login_secret_blind(c, p->secret);
	permit_write(&shown, &content);
	buffer_add(&sealed, bytes_make(salt, TICKET_SALT_SIZE));
	seal_block(&key, TICKET_FORMAT, buffer_bytes(&content), &sealed);
	base64url_encode(to, buffer_bytes(&sealed));
	buffer_fini(&content);
	buffer_fini(&sealed);
}

static void read_opened_ticket(struct bytes content, struct opened_ticket *t)
{
	struct cursor c = cursor_of(content);
	struct bytes service;

	if (!cursor_varint(&c, &t->issued_s) || !cursor_varint(&c, &t->lifetime_s) || !cursor_varint(&c, &t->position))
		return;
	content = cursor_rest(&c);
	service = bytes_cut(&content, ' ');
	(void)snprintf(t->service, sizeof(t->service), "%.*s", BYTES_FMT(service));
	(void)bytes_cut(&service, '\0');
	t->issued = parse_ticket_time(service);
	t->permit = permit_read(content);
	if (t->permit == NULL)
		return;
	t->permit->is_blinded = t->permit->sends_serial;
	t->permit->issued_us = (t->issued_s + 1) * 1000000;
}

static bool open_ticket(const struct config *c, struct bytes ticket, struct opened_ticket *t, struct fault *why)
{
	struct buffer content = { 0 }, sealed = { 0 };
	const bool has_form = base64url_decode(&sealed, ticket) && sealed.n > TICKET_SALT_SIZE;
	struct seal_key key;

	*t = (struct opened_ticket){ 0 };
	for (size_t i = 0; has_form && t->permit == NULL &&
	                   ticket_key_derive(c, i, bytes_make(sealed.p, TICKET_SALT_SIZE), key.secret);
	     i++) {
		buffer_clear(&content);
		if (unseal_block(&key, TICKET_FORMAT, bytes_from(buffer_bytes(&sealed), TICKET_SALT_SIZE), &content))
			read_opened_ticket(buffer_bytes(&content), t);
	}
	buffer_fini(&content);
	buffer_fini(&sealed);
	if (t->permit != NULL)
		return true;
	(void)fault_set(why, FAULT_CLIENT, "the ticket is missing, altered, or made with another ticket_key");
	return fault_set_cause(why, CAUSE_TICKET);
}

static bool check_ticket_age(const struct opened_ticket *t, uint64_t grace_s, struct fault *why)
{
	const uint64_t now_ms = issuer_now_ms(t->issued.issuer);
	const int64_t age_s = now_ms != 0 ? (int64_t)(now_ms - t->issued.ms) / 1000
	                                  : clock_wall_s() - (int64_t)t->issued_s;

	if ((uint64_t)llabs(age_s) <= t->lifetime_s + grace_s)
		return true;
	(void)fault_set(why, FAULT_CLIENT, "the ticket has expired%s", now_ms != 0 ? "" : ", or the clocks differ");
	return fault_set_cause(why, CAUSE_TICKET);
}

static struct permit_verdict judge_ticket(const struct config *c, struct users *users, struct permit *p)
{
	struct permit_context context = { registry_read(), c, users };
	const struct permit_verdict v = permit_judge(&context, p);

	p->sends_serial = p->is_blinded || permit_needs_serial(&context);
	registry_end(&context.registry);
	return v;
}

/* A copy of the registry that is not newer than the issuer's would take a new password for a changed one. */
static bool check_ticket_unrevoked(const struct config *c, const struct opened_ticket *t, struct fault *why)
{
	struct permit_verdict v;

	if (t->permit->holder.account[0] == '\0' || registry_position() <= t->position)
		return true;
	t->permit->is_foreign = true;
	v = judge_ticket(c, NULL, t->permit);
	return !permit_is_refused(v) || fault_set(why, FAULT_CLIENT, "the ticket is revoked: %s", v.reason);
}

static bool check_ticket_use(const struct config *c, const struct opened_ticket *t, const char *services,
                             struct bytes user, struct fault *why)
{
	const struct bytes own = bytes_of(t->permit->user.name != NULL ? t->permit->user.name : t->permit->holder.name);

	if (!bytes_has_word(bytes_of(services), bytes_of(t->service)))
		return fault_set(why, FAULT_CLIENT, "the ticket is for another service");
	return bytes_equal(own, user) || names_same_user(c, own, user) ||
	       fault_set(why, FAULT_CLIENT, "the ticket is for another user");
}

struct permit *ticket_verify(const struct config *c, struct bytes ticket, const char *services, struct bytes user,
                             struct fault *why)
{
	struct opened_ticket t;

	if (open_ticket(c, ticket, &t, why) && check_ticket_use(c, &t, services, user, why) &&
	    check_ticket_age(&t, 0, why) && check_ticket_unrevoked(c, &t, why))
		return t.permit;
	free(t.permit);
	return NULL;
}

static bool check_ticket_renewable(const struct config *c, struct users *users, const struct opened_ticket *t,
                                   struct fault *why)
{
	struct permit_verdict v;

	if (strcmp(t->service, TICKET_FOR_FRONTENDS) == 0)
		return fault_set(why, FAULT_CLIENT, "the ticket is not a session's");
	v = judge_ticket(c, users, t->permit);
	return v.state == PERMIT_VALID ||
	       fault_set(why, permit_is_refused(v) ? FAULT_CLIENT : FAULT_TRANSIENT, "%s", v.reason);
}

bool ticket_renew(const struct config *c, struct users *users, struct bytes ticket, struct buffer *to,
                  struct buffer *person_r, struct fault *why)
{
	struct opened_ticket t;
	const bool ok = open_ticket(c, ticket, &t, why) && check_ticket_age(&t, TICKET_RENEWABLE_S, why) &&
	                check_ticket_renewable(c, users, &t, why);

	if (ok) {
		ticket_issue(c, t.service, t.permit, to);
		buffer_add_str(person_r, permit_person(c, t.permit)->name);
	}
	free(t.permit);
	return ok;
}
