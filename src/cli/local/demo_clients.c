/* demo_clients.c - the mail clients of `roost demo`: each has one command under way, over a plain socket. */
#include <errno.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "demo_private.h"
#include "imap_response.h"
#include "imap_value.h"

#define MAX_RESPONSE 65536
#define TURN_MS 20
#define AGAIN_MS 300 /* until a client that was disconnected comes back */
#define IDLE_MS 3000
#define REST_MS 1200 /* between two commands, at most */

static void client_lost(struct demo *d, struct demo_client *c)
{
	(void)close(c->fd);
	imap_collector_fini(&c->input);
	d->disconnected++;
	*c = (struct demo_client){ .fd = -1, .task = c->task, .user = c->user, .last_uid = c->last_uid };
	c->due_ms = clock_mono_ms() + AGAIN_MS;
}

__attribute__((format(printf, 4, 5))) static void client_ask(struct demo *d, struct demo_client *c, enum demo_step step,
                                                             const char *fmt, ...)
{
	char text[512];
	va_list ap;
	int n;

	va_start(ap, fmt);
	n = vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	c->step = step;
	c->asked_ms = clock_mono_ms();
	/* So little the socket takes at once, or the connection is over. */
	if (send(c->fd, text, (size_t)n, MSG_NOSIGNAL) != n)
		client_lost(d, c);
}

static void client_answered(struct demo *d, struct demo_client *c, enum demo_step step, uint64_t rest_ms)
{
	uint64_t now = clock_mono_ms();

	d->pause_ms = now - c->asked_ms > d->pause_ms ? now - c->asked_ms : d->pause_ms;
	c->asked_ms = 0;
	c->step = step;
	c->due_ms = now + rest_ms;
}

static void client_write(struct demo *d, struct demo_client *c)
{
	char text[128];
	int n = snprintf(text, sizeof(text), "From: roost@example.org\r\nSubject: change %zu\r\n\r\nHello.\r\n",
	                 d->change_count);

	d->changes = must_grow(d->changes, d->change_count, &d->change_room, sizeof(*d->changes));
	d->changes[d->change_count] = (struct demo_change){ .user = c->user };
	c->change = d->change_count++;
	client_ask(d, c, STEP_ASKED, "a APPEND INBOX {%d+}\r\n%s\r\n", n, text);
}

static bool has_to_check(const struct demo *d, const struct demo_client *c)
{
	return d->is_checking && c->task == DEMO_CHECKS && d->users[c->user].checked_ms == 0;
}

/* What C does by itself. */
static void client_due(struct demo *d, struct demo_client *c)
{
	if (c->step == STEP_DOWN) {
		c->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
		c->input.limits = (struct imap_limits){ .line = MAX_RESPONSE,
			                                .literal = MAX_RESPONSE,
			                                .response = 2 * MAX_RESPONSE,
			                                .skips_literals = true };
		c->step = STEP_GREETING;
		c->asked_ms = clock_mono_ms();
		if (c->fd < 0 || connect(c->fd, (const struct sockaddr *)&d->front, sizeof(d->front)) != 0)
			client_lost(d, c);
	} else if (c->step == STEP_IDLE) {
		client_ask(d, c, STEP_ASKED, "DONE\r\n");
	} else if (d->is_ending && !has_to_check(d, c)) {
		return;
	} else if (c->task == DEMO_WAITS) {
		client_ask(d, c, STEP_ASKED, "a IDLE\r\n");
	} else if (c->task == DEMO_WRITES) {
		client_write(d, c);
	} else {
		client_ask(d, c, STEP_ASKED, "a UID FETCH %zu:* (UID BODY.PEEK[HEADER.FIELDS (SUBJECT)])\r\n",
		           c->last_uid + 1);
	}
}

static void client_tagged(struct demo *d, struct demo_client *c, bool is_ok)
{
	struct demo_user *u = &d->users[c->user];

	d->refused += !is_ok;
	if (c->step < STEP_REST && !is_ok) {
		client_lost(d, c);
		return;
	}
	if (c->step == STEP_LOGIN) {
		client_ask(d, c, STEP_SELECT, "a SELECT INBOX\r\n");
		return;
	}
	if (c->step == STEP_ASKED && is_ok && c->task == DEMO_WRITES) {
		d->changes[c->change].acknowledged_ms = clock_mono_ms();
	} else if (c->step == STEP_ASKED && is_ok && c->task == DEMO_CHECKS) {
		u->checked_ms = u->told_ms; /* FETCH knows the messages of which the answers before it told */
		u->told_ms = c->asked_ms;
	}
	client_answered(d, c, STEP_REST, d->is_checking ? 0 : c->asked_ms * (uint64_t)c->fd % REST_MS);
}

/* The response to "UID FETCH n:*" always includes the last message, even if it was read before. */
static void client_fetched(struct demo *d, struct demo_client *c, const struct imap_value *items)
{
	const struct bytes prefix = BYTES_LIT("Subject: change ");
	const size_t uid = imap_value_number(imap_value_get(items, "UID"), UINT32_MAX);
	uint64_t number;

	if (uid <= c->last_uid)
		return;
	c->last_uid = uid;
	for (const struct imap_value *v = imap_value_first(items); v != NULL && c->task == DEMO_CHECKS; v = v->next) {
		if (bytes_starts(v->text, prefix) &&
		    bytes_to_u64(bytes_trim(bytes_from(v->text, prefix.n)), SIZE_MAX, &number) &&
		    number < d->change_count && d->changes[number].user == c->user)
			d->changes[number].found++;
	}
}

static void client_response(struct demo *d, struct demo_client *c, struct bytes response)
{
	const struct murder_user *u = &d->m->users[c->user];
	const struct imap_value *name;
	struct arena a = { 0 };
	struct imap_response r;
	uint64_t number;

	if (!imap_response_parse(response, &r) || bytes_equal_str(r.word, "BYE"))
		client_lost(d, c);
	else if (c->step == STEP_GREETING)
		client_ask(d, c, STEP_LOGIN, "a LOGIN %s %s\r\n", u->name, u->password);
	else if (r.is_continuation)
		client_answered(d, c, STEP_IDLE, IDLE_MS);
	else if (!r.is_untagged)
		client_tagged(d, c, bytes_equal_str(r.word, "OK"));
	else if (imap_value_parse(response, &a, &name, &number) && imap_value_is(name, "FETCH"))
		client_fetched(d, c, name->next);
	arena_fini(&a);
}

static void client_read(struct demo *d, struct demo_client *c)
{
	char data[16384];
	const ssize_t n = recv(c->fd, data, sizeof(data), MSG_DONTWAIT);
	struct bytes in = bytes_make(data, n > 0 ? (size_t)n : 0);

	if (n == 0 || (n < 0 && errno != EAGAIN))
		client_lost(d, c);
	while (in.n > 0 && c->fd >= 0) {
		const enum imap_collect_result result = imap_collect(&c->input, &in);

		if (result == IMAP_COLLECTED)
			client_response(d, c, buffer_bytes(&c->input.response));
		else if (result == IMAP_COLLECT_LIMIT)
			client_lost(d, c);
	}
}

void demo_turn(struct demo *d)
{
	struct pollfd fds[DEMO_CLIENTS];
	uint64_t now;

	for (size_t i = 0; i < DEMO_CLIENTS; i++)
		fds[i] = (struct pollfd){ .fd = d->clients[i].fd, .events = POLLIN };
	(void)poll(fds, DEMO_CLIENTS, TURN_MS);
	now = clock_mono_ms();
	for (size_t i = 0; i < DEMO_CLIENTS; i++) {
		struct demo_client *c = &d->clients[i];

		if (fds[i].revents != 0)
			client_read(d, c);
		else if (c->asked_ms == 0 && (c->due_ms <= now || d->is_ending))
			client_due(d, c);
	}
}

bool demo_is_at_rest(const struct demo *d)
{
	for (size_t i = 0; i < DEMO_CLIENTS; i++) {
		if (d->clients[i].step != STEP_REST || has_to_check(d, &d->clients[i]))
			return false;
	}
	return true;
}

void demo_check_again(struct demo *d)
{
	d->is_checking = true;
	for (size_t i = 0; i < d->change_count; i++)
		d->changes[i].found = 0;
	for (size_t i = 0; i < DEMO_USERS; i++) {
		(void)close(d->clients[i].fd);
		imap_collector_fini(&d->clients[i].input);
		d->clients[i] = (struct demo_client){ .fd = -1, .task = DEMO_CHECKS, .user = i };
		d->users[i].checked_ms = d->users[i].told_ms = 0;
	}
}

void demo_count(struct demo *d)
{
	struct demo_counts n = { 0 };
	uint64_t now = clock_mono_ms();

	for (size_t i = 0; i < DEMO_CLIENTS; i++) {
		uint64_t waits_ms = d->clients[i].asked_ms == 0 ? 0 : now - d->clients[i].asked_ms;

		n.connected += d->clients[i].fd >= 0;
		d->pause_ms = waits_ms > d->pause_ms ? waits_ms : d->pause_ms;
	}
	for (size_t i = 0; i < d->change_count; i++) {
		const struct demo_change *change = &d->changes[i];

		n.twice += change->found > 1;
		if (change->acknowledged_ms == 0)
			continue;
		n.acknowledged++;
		n.once += change->found == 1;
		n.lost += change->found == 0 && change->acknowledged_ms < d->users[change->user].checked_ms;
	}
	d->counts = n;
}
