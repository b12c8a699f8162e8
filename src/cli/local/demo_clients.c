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

#define TURN_MS 20
#define AGAIN_MS 300 /* until a client that was disconnected comes back */
#define IDLE_MS 3000
#define REST_MS 1200 /* between two commands, at most */

static void client_lost(struct demo *d, struct demo_client *c)
{
	(void)close(c->fd);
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

	if (d->change_count == d->change_room) {
		d->change_room = d->change_room * 2 + 1024;
		d->changes = must_realloc(d->changes, d->change_room, sizeof(*d->changes));
	}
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

static void client_line(struct demo *d, struct demo_client *c, const char *line)
{
	const struct murder_user *u = &d->m->users[c->user];
	const char *uid = strstr(line, "FETCH (UID ");
	size_t number;

	if (c->step == STEP_GREETING) {
		client_ask(d, c, STEP_LOGIN, "a LOGIN %s %s\r\n", u->name, u->password);
	} else if (strncmp(line, "a ", 2) == 0) {
		client_tagged(d, c, strncmp(line, "a OK", 4) == 0);
	} else if (line[0] == '+') {
		client_answered(d, c, STEP_IDLE, IDLE_MS);
	} else if (strncmp(line, "* BYE", 5) == 0) {
		client_lost(d, c);
	} else if (line[0] == '*' && uid != NULL) {
		number = strtoul(uid + 11, NULL, 10);
		c->is_new = number > c->last_uid; /* the last message comes always, also if it was read before */
		c->last_uid = c->is_new ? number : c->last_uid;
	} else if (strncmp(line, "Subject: change ", 16) == 0 && c->task == DEMO_CHECKS && c->is_new) {
		number = strtoul(line + 16, NULL, 10);
		if (number < d->change_count && d->changes[number].user == c->user)
			d->changes[number].found++;
	}
}

static void client_read(struct demo *d, struct demo_client *c)
{
	char data[16384];
	ssize_t n = recv(c->fd, data, sizeof(data), MSG_DONTWAIT);

	if (n == 0 || (n < 0 && errno != EAGAIN))
		client_lost(d, c);
	for (ssize_t i = 0; i < n && c->fd >= 0; i++) {
		if (data[i] != '\n') {
			c->line[c->length] = data[i];
			c->length += c->length + 1 < sizeof(c->line); /* the end of a long line matters to nobody */
			continue;
		}
		c->line[c->length] = '\0';
		c->length = 0;
		client_line(d, c, c->line);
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
