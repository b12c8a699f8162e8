/* dir_confirm.c - each XREGWAIT sends a numbered question to the sessions that follow the registry. It travels behind
 * the changes, so an acknowledgement of that number or of a later one covers them.
 *
 * Only an acknowledgement confirms anything. A daemon that is silent, has no connection or has lost it meanwhile is
 * reported as such, and the command decides what that means. */
#include "dir_confirm.h"

#include <assert.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "confirmation_line.h"
#include "dir_registry.h"
#include "log.h"
#include "net_address.h"
#include "test_points.h"
#include "user_name.h"

#define DEFAULT_WAIT_MS 1000

struct confirm_wait {
	struct list in_list;
	struct dir_session *session;
	struct buffer tag;
	uint64_t number, position;
	uint64_t until_ms;
	bool names_daemons; /* false for the form without arguments */
	struct timer *deadline;
};

struct confirm_report {
	const struct confirm_wait *wait;
	struct buffer lines;
};

/* A process has one registry. */
static struct list confirm_waits;
static uint64_t last_question;

/* A backend follows the registry before it joins. */
static bool is_backend_session(const struct dir_session *s)
{
	return s->server != NULL || user_name_is_listed(s->dir->config, "servers", bytes_of(s->account));
}

static bool owes_answer(const struct dir_session *s, const struct confirm_wait *w)
{
	return s->registry_asked >= w->number && s->registry_acked < w->number;
}

/* The mupdate server stores the addresses of frontends, but not those of members. A command on another host would
 * take a refusal at its own loopback address for a stopped daemon. */
static struct bytes address_to_probe(const struct node *n)
{
	struct bytes first = BYTES_NONE;

	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		const struct bytes address = bytes_of(n->at.at[i]);

		if (address.n > 0 && !net_address_is_loopback(address))
			return address;
		first = first.n > 0 ? first : address;
	}
	return first;
}

/* A replica serves nobody, so it matters only while it is connected. */
static void report_node(void *arg, struct node *n)
{
	struct confirm_report *r = arg;
	struct directory *d = r->wait->session->dir;
	const struct dir_session *s = dir_session_find(d, n->session);
	struct confirmation_line line = { .server = bytes_of(n->server),
		                          .name = bytes_of(n->name),
		                          .address = address_to_probe(n) };

	if (s != NULL && !s->uses_registry)
		return; /* its release has no registry */
	if (node_is_member(n) && node_table_server(&d->nodes, line.server, false)->is_foreign)
		return; /* neither has Cyrus */
	if (s != NULL && s->registry_asked >= r->wait->number)
		line.state = owes_answer(s, r->wait) ? CONFIRMATION_SILENT : CONFIRMATION_STORED;
	else if (n->session == DIR_ELSEWHERE)
		line.state = CONFIRMATION_ELSEWHERE;
	else if (!node_is_member(n) ||
	         bytes_equal_str(line.name, node_table_server(&d->nodes, line.server, false)->master))
		line.state = CONFIRMATION_ABSENT;
	else
		return;
	confirmation_line_write(&r->lines, &line);
}

/* A session without a name is that of a starting daemon, of an interim copy, or of a process that is being replaced. */
static void report_daemons(struct confirm_report *r)
{
	struct directory *d = r->wait->session->dir;
	const struct dir_session *s;

	buffer_add_u64(&r->lines, r->wait->position);
	buffer_add_u8(&r->lines, '\n');
	node_table_each(&d->nodes, report_node, r);
	for (struct map_iter it = { 0 }; (s = dir_registry_next_follower(&it)) != NULL;) {
		if (owes_answer(s, r->wait) && !s->has_joined && s->front == NULL)
			confirmation_line_write(&r->lines,
			                        &(struct confirmation_line){ .state = CONFIRMATION_SILENT,
			                                                     .server = is_backend_session(s)
			                                                                       ? bytes_of(s->account)
			                                                                       : BYTES_NONE,
			                                                     .name = bytes_of(conn_peer(s->conn)) });
	}
}

static void free_confirm_wait(struct confirm_wait *w)
{
	list_remove(&w->in_list);
	timer_free(&w->deadline);
	buffer_fini(&w->tag);
	free(w);
}

static void answer_confirm_wait(struct confirm_wait *w, bool has_all_answers)
{
	struct confirm_report r = { .wait = w };
	struct dir_session *s = w->session;

	assert(s->is_awaiting_registry);
	if (!has_all_answers)
		test_reached("confirmation.timed_out");
	if (w->names_daemons) {
		report_daemons(&r);
		dir_answer_data(s, buffer_bytes(&w->tag), buffer_bytes(&r.lines));
	} else {
		dir_answer(s, buffer_bytes(&w->tag), "OK", has_all_answers ? "done" : "timed out");
	}
	buffer_fini(&r.lines);
	free_confirm_wait(w);
	s->is_awaiting_registry = false;
	dir_session_resume(s);
}

/* A session without a name, such as a login process's, has no pulse. If it is frozen, each change would wait for it and
 * then fail. By now its lease has ended (registry_sync.c), so it knows that its copy is old if it continues. */
static void drop_frozen_followers(uint64_t now_ms)
{
	struct dir_session *s;

	for (struct map_iter it = { 0 }; (s = dir_registry_next_follower(&it)) != NULL;) {
		if (s->has_joined || s->front != NULL || s->registry_asked_ms == 0)
			continue;
		if (now_ms < s->registry_asked_ms + conn_daemon_patience() * 3 / 2)
			continue;
		log_event(LOG_WARNING, "directory.session.silent", LOG_U64("conn", s->id), LOG_STR("name", s->account),
		          LOG_STR("peer", conn_peer(s->conn)));
		s->follows_registry = false;
		conn_abort(s->conn);
	}
}

static void check_confirm_wait(void *arg)
{
	struct confirm_wait *w = arg;
	const uint64_t now_ms = clock_mono_ms();
	struct map_iter it = { 0 };
	const struct dir_session *s;

	drop_frozen_followers(now_ms);
	while ((s = dir_registry_next_follower(&it)) != NULL && !owes_answer(s, w))
		continue;
	if (s != NULL && now_ms < w->until_ms)
		timer_start(w->deadline, w->until_ms - now_ms, 0);
	else
		answer_confirm_wait(w, s == NULL);
}

/* The timer lets all acknowledgements of one turn share a pass over the sessions. */
static void check_confirm_waits(void)
{
	LIST_EACH(m, &confirm_waits)
	{
		timer_start(LIST_OBJECT(m, struct confirm_wait, in_list)->deadline, 0, 0);
	}
}

/* XREGWAIT [milliseconds] */
void dir_confirm_wait(struct dir_session *s, const struct mupdate_line *line)
{
	uint64_t wait_ms = DEFAULT_WAIT_MS;
	struct buffer number = { 0 };
	struct dir_session *follower;
	struct confirm_wait *w;

	if (line->count > 0 && !bytes_to_u64(line->args[0], CONFIRMATION_MAX_WAIT_MS, &wait_ms)) {
		dir_answer(s, line->tag, "BAD", "the time is not a number of at most 3000 milliseconds");
		return;
	}
	w = must_calloc(1, sizeof(*w));
	w->session = s;
	w->number = ++last_question;
	w->position = dir_registry_pushed_position();
	w->until_ms = clock_mono_ms() + wait_ms;
	w->names_daemons = line->count > 0;
	w->deadline = timer_new(s->dir->loop, check_confirm_wait, w);
	buffer_add(&w->tag, line->tag);
	list_push(&confirm_waits, &w->in_list);
	s->is_awaiting_registry = true;
	for (struct map_iter it = { 0 }; (follower = dir_registry_next_follower(&it)) != NULL;) {
		follower->registry_asked = w->number;
		if (follower->registry_asked_ms == 0)
			follower->registry_asked_ms = clock_mono_ms();
	}
	buffer_add_u64(&number, w->number);
	dir_registry_push("XREGASK", buffer_bytes(&number));
	buffer_fini(&number);
	timer_start(w->deadline, 0, 0);
}

/* XREGACK number */
void dir_confirm_ack(struct dir_session *s, const struct mupdate_line *line)
{
	uint64_t number;

	if (!bytes_to_u64(line->args[0], s->registry_asked, &number)) {
		dir_answer(s, line->tag, "BAD", "this number was not asked for");
		return;
	}
	s->registry_acked = number > s->registry_acked ? number : s->registry_acked;
	dir_answer(s, line->tag, "OK", "done");
	check_confirm_waits();
}

void dir_confirm_left(const struct dir_session *s)
{
	assert(!s->follows_registry);
	LIST_EACH(m, &confirm_waits)
	{
		struct confirm_wait *w = LIST_OBJECT(m, struct confirm_wait, in_list);

		if (w->session == s)
			free_confirm_wait(w);
	}
	check_confirm_waits();
}

void dir_confirm_start(void)
{
	list_init(&confirm_waits);
}
