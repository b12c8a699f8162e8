/* ticket_store.c - keeps a frontend's tickets in a map by id, and in a list by the time of their next renewal. */
#include "ticket_store.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "list.h"
#include "map.h"
#include "secret_digest.h"
#include "url_token.h"

#define REFUSAL_RENEWAL_MS 1000 /* the least time between two renewals after refusals */

struct stored_ticket {
	struct list by_due;
	uint64_t id, due_ms;
	uint64_t refused_ms; /* when a refusal last made a renewal due */
	char *text;          /* empty if the ticket is void */
	uint32_t holders;
	bool was_used, was_refused; /* since the last renewal */
};

static struct {
	const struct config *config;
	void (*wake)(void *arg);
	void *arg;
	uint8_t id_key[URL_KEY_SIZE];
	pthread_mutex_t lock; /* guards the rest */
	struct map by_id;
	struct list by_due, postponed;
} tickets = { .lock = PTHREAD_MUTEX_INITIALIZER,
	      .by_due = { &tickets.by_due, &tickets.by_due },
	      .postponed = { &tickets.postponed, &tickets.postponed } };

static_assert(URL_KEY_SIZE >= SECRET_DIGEST_SIZE, "the key is long enough for a digest");

static void replace_ticket_text(struct stored_ticket *t, char *text)
{
	if (t->text != NULL)
		explicit_bzero(t->text, strlen(t->text));
	free(t->text);
	t->text = text;
}

static void free_stored_ticket(void *ticket)
{
	struct stored_ticket *t = ticket;

	list_remove(&t->by_due);
	replace_ticket_text(t, NULL);
	free(t);
}

void ticket_store_open(const struct config *config, void (*wake)(void *arg), void *arg)
{
	tickets.config = config;
	tickets.wake = wake;
	tickets.arg = arg;
	if (!url_key_make(tickets.id_key))
		abort();
}

void ticket_store_close(void)
{
	map_fini_with(&tickets.by_id, free_stored_ticket);
}

/* Takes the lock, also if the result is NULL. */
static struct stored_ticket *lock_ticket(uint64_t id)
{
	(void)pthread_mutex_lock(&tickets.lock);
	return map_get_u64(&tickets.by_id, id);
}

static void unlock_tickets(void)
{
	(void)pthread_mutex_unlock(&tickets.lock);
}

static void plan_ticket_renewal(struct stored_ticket *t, bool is_urgent)
{
	t->due_ms = is_urgent ? 0 : clock_mono_ms() + config_number(tickets.config, "ticket_lifetime_s") * 1000 / 3;
	list_remove(&t->by_due);
	list_push(is_urgent ? tickets.by_due.next : &tickets.by_due, &t->by_due);
}

static uint64_t id_of_ticket(struct permit p, const char *service)
{
	uint8_t digest[SECRET_DIGEST_SIZE];
	struct buffer text = { 0 };
	uint64_t id;

	p.ticket_us = p.token_ends_s = 0;
	permit_write(&p, &text);
	secret_digest(tickets.id_key, bytes_of(service), buffer_bytes(&text), digest);
	buffer_fini(&text);
	memcpy(&id, digest, sizeof(id));
	return id | 1;
}

uint64_t ticket_store_add(const struct permit *p, const char *service, struct bytes ticket, bool is_fresh)
{
	const uint64_t id = id_of_ticket(*p, service);
	struct stored_ticket *t = lock_ticket(id);
	const bool is_new = t == NULL;

	if (is_new) {
		t = must_calloc(1, sizeof(*t));
		t->id = id;
		list_init(&t->by_due);
		(void)map_put_u64(&tickets.by_id, id, t);
	}
	if (is_new || is_fresh) {
		replace_ticket_text(t, bytes_to_str(ticket));
		plan_ticket_renewal(t, !is_fresh);
	}
	t->was_used = !is_fresh;
	unlock_tickets();
	if (is_new && !is_fresh)
		tickets.wake(tickets.arg);
	return id;
}

void ticket_store_hold(uint64_t *held, uint64_t id)
{
	struct stored_ticket *t;

	if (*held == id)
		return;
	if ((t = lock_ticket(*held)) != NULL)
		t->holders--;
	if ((t = map_get_u64(&tickets.by_id, id)) != NULL)
		t->holders++;
	*held = t != NULL ? id : 0;
	unlock_tickets();
}

void ticket_store_get(uint64_t id, struct buffer *to)
{
	struct stored_ticket *t;

	if (id == 0)
		return;
	if ((t = lock_ticket(id)) != NULL) {
		buffer_add_str(to, t->text);
		t->was_used |= t->holders == 0;
	}
	unlock_tickets();
}

bool ticket_store_is_void(uint64_t id)
{
	const struct stored_ticket *t;
	bool is_void;

	if (id == 0)
		return false;
	t = lock_ticket(id);
	is_void = t != NULL && t->text[0] == '\0';
	unlock_tickets();
	return is_void;
}

const char *ticket_store_refused(uint64_t id, enum cause cause, const char *why)
{
	struct stored_ticket *t = lock_ticket(id);
	const uint64_t now_ms = clock_mono_ms();
	const bool is_suspect = t != NULL && t->text[0] != '\0' && cause == CAUSE_TICKET;
	const bool needs_renewal = is_suspect && now_ms >= t->refused_ms + REFUSAL_RENEWAL_MS;

	if (needs_renewal) {
		t->refused_ms = now_ms;
		t->was_used = t->was_refused = true;
		plan_ticket_renewal(t, true);
	}
	unlock_tickets();
	if (needs_renewal)
		tickets.wake(tickets.arg);
	return is_suspect ? "it cannot check the login; its clock or ticket_key may differ" : why;
}

uint64_t ticket_store_next_due(struct buffer *to, bool *was_refused_r)
{
	const uint64_t now_ms = clock_mono_ms();
	uint64_t id = 0;

	(void)pthread_mutex_lock(&tickets.lock);
	LIST_EACH(m, &tickets.by_due)
	{
		struct stored_ticket *t = LIST_OBJECT(m, struct stored_ticket, by_due);

		if (t->due_ms > now_ms)
			break;
		if (t->holders > 0 || t->was_used) {
			id = t->id;
			*was_refused_r = t->was_refused;
			t->was_used = t->was_refused = false;
			buffer_add_str(to, t->text);
			plan_ticket_renewal(t, false);
			break;
		}
		free_stored_ticket(map_take_u64(&tickets.by_id, t->id));
	}
	unlock_tickets();
	return id;
}

bool ticket_store_renewed(uint64_t id, struct bytes ticket)
{
	struct stored_ticket *t = lock_ticket(id);
	const bool is_held = t != NULL && t->holders > 0;

	if (t != NULL)
		replace_ticket_text(t, bytes_to_str(ticket));
	unlock_tickets();
	return is_held;
}

void ticket_store_postpone(uint64_t id)
{
	struct stored_ticket *t = lock_ticket(id);

	if (t != NULL) {
		list_remove(&t->by_due);
		list_push(&tickets.postponed, &t->by_due);
	}
	unlock_tickets();
}

void ticket_store_retry(void)
{
	(void)pthread_mutex_lock(&tickets.lock);
	while (!list_is_empty(&tickets.postponed))
		plan_ticket_renewal(LIST_OBJECT(tickets.postponed.next, struct stored_ticket, by_due), true);
	unlock_tickets();
}
