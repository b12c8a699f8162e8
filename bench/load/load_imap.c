/* load_imap.c - IMAP modes: NOOP round trips in INBOX, APPEND, whole sessions, idle selected connections. */
#include <stdlib.h>
#include <string.h>

#include "load.h"

enum { IMAP_BANNER, IMAP_LOGIN, IMAP_SELECT, IMAP_LOOP, IMAP_LITERAL, IMAP_LOGOUT };

/* No line of a fetched message begins with this tag. */
#define TAG "n7Qz "
#define ID_SIZE 256

static void login_as(struct client *c, uint64_t number)
{
	struct run *r = c->run;
	const char *word = r->words[number % r->word_count], *colon = strchr(word, ':');

	c->begun_ns = now_ns();
	client_sendf(c, "l LOGIN %.*s %s\r\n", (int)(colon == NULL ? (long)strlen(word) : colon - word), word,
	             colon == NULL ? "" : colon + 1);
	c->step = IMAP_LOGIN;
}

static void login(struct client *c)
{
	login_as(c, c->number);
}

static void connected(struct client *c)
{
	c->step = IMAP_BANNER;
}

static void noop(struct client *c)
{
	c->step = IMAP_LOOP;
	if (c->run->started == 0) { /* the first login does not count */
		c->run->begun_ns = now_ns();
		c->run->end_ns = c->run->begun_ns + (uint64_t)(c->run->seconds * 1e9);
	}
	if (run_wants_more(c->run)) {
		c->run->started++;
		c->begun_ns = now_ns();
		client_sendf(c, TAG "%s\r\n", c->run->command);
	} else {
		c->is_settled = true;
	}
}

static bool noop_line(struct client *c, char *line)
{
	switch (c->step) {
	case IMAP_BANNER:
		login(c);
		return strncmp(line, "* OK", 4) == 0;
	case IMAP_LOGIN:
		/* With INBOX selected only its backend knows the answer: a frontend has to ask. */
		if (strncmp(line, "l OK", 4) == 0) {
			client_send(c, "s SELECT INBOX\r\n", 16);
			c->step = IMAP_SELECT;
		}
		return line[0] == '*' || c->step == IMAP_SELECT;
	case IMAP_SELECT:
		if (strncmp(line, "s OK", 4) == 0)
			noop(c);
		return line[0] == '*' || c->step == IMAP_LOOP;
	default:
		if (strncmp(line, TAG, strlen(TAG)) != 0)
			return true;
		if (strncmp(line + strlen(TAG), "OK", 2) == 0)
			client_good(c);
		else
			client_bad(c, line);
		noop(c);
		return true;
	}
}

static void make_literal(struct client *c)
{
	struct run *r = c->run;
	char id[ID_SIZE] = "";

	if (r->messages != NULL) {
		run_read_message(r);
		(void)snprintf(id, sizeof(id), "Message-ID: <%s-%llu@example.org>\r\n", r->id,
		               (unsigned long long)c->id);
	}
	c->literal_size = strlen(id) + r->size;
	c->literal = grow(c->literal, c->literal_size);
	memcpy(c->literal, id, strlen(id));
	memcpy(c->literal + strlen(id), r->body, r->size);
}

static void append(struct client *c)
{
	struct run *r = c->run;

	if (!run_wants_more(r)) {
		c->is_settled = true;
		return;
	}
	c->id = ++r->started;
	make_literal(c);
	c->begun_ns = now_ns();
	client_sendf(c, "a APPEND INBOX {%zu}\r\n", c->literal_size);
	c->step = IMAP_LITERAL;
}

static bool append_line(struct client *c, char *line)
{
	switch (c->step) {
	case IMAP_BANNER:
		login(c);
		return strncmp(line, "* OK", 4) == 0;
	case IMAP_LOGIN:
		if (strncmp(line, "l OK", 4) == 0)
			append(c);
		return line[0] == '*' || c->step == IMAP_LITERAL || c->is_settled;
	case IMAP_LITERAL:
		if (line[0] != '+')
			return line[0] == '*';
		client_send(c, c->literal, c->literal_size);
		client_send(c, "\r\n", 2);
		c->step = IMAP_LOOP;
		return true;
	default:
		if (line[0] == '*')
			return true;
		if (strncmp(line, "a OK", 4) == 0)
			client_good(c);
		else
			client_bad(c, line);
		append(c);
		return true;
	}
}

/* A whole session an operation: connect, LOGIN, SELECT INBOX, LOGOUT. */
static bool login_line(struct client *c, char *line)
{
	switch (c->step) {
	case IMAP_BANNER:
		if (!run_wants_more(c->run)) {
			c->is_settled = true;
			return true;
		}
		login_as(c, c->run->started++);
		return strncmp(line, "* OK", 4) == 0;
	case IMAP_LOGIN:
		if (strncmp(line, "l OK", 4) == 0) {
			client_send(c, "s SELECT INBOX\r\n", 16);
			c->step = IMAP_SELECT;
		}
		return line[0] == '*' || c->step == IMAP_SELECT;
	case IMAP_SELECT:
		if (strncmp(line, "s OK", 4) == 0) {
			client_send(c, "o LOGOUT\r\n", 10);
			c->step = IMAP_LOGOUT;
		}
		return line[0] == '*' || c->step == IMAP_LOGOUT;
	default:
		if (line[0] == '*')
			return true;
		client_good(c);
		client_again(c);
		return true;
	}
}

static bool idle_line(struct client *c, char *line)
{
	switch (c->step) {
	case IMAP_BANNER:
		login(c);
		return strncmp(line, "* OK", 4) == 0;
	case IMAP_LOGIN:
		if (strncmp(line, "l OK", 4) == 0) {
			client_send(c, "s SELECT INBOX\r\n", 16);
			c->step = IMAP_SELECT;
		}
		return line[0] == '*' || c->step == IMAP_SELECT;
	case IMAP_SELECT:
		if (strncmp(line, "s OK", 4) != 0)
			return line[0] == '*';
		if (c->run->wants_idle)
			client_send(c, "i IDLE\r\n", 8);
		c->step = IMAP_LOOP;
		c->is_settled = true;
		if (++c->run->settled == c->run->connections) {
			(void)printf("{\"settled\": %zu}\n", c->run->settled);
			(void)fflush(stdout);
		}
		return true;
	default:
		return true;
	}
}

const struct mode mode_noop = { "noop", connected, noop_line };
const struct mode mode_append = { "append", connected, append_line };
const struct mode mode_login = { "login", connected, login_line };
const struct mode mode_idle = { "idle", connected, idle_line };
