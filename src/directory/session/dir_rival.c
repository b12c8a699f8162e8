/* dir_rival.c - the older process is asked, and the newer one waits. */
#include "dir_rival.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "dir_presence.h"
#include "log.h"
#include "node_line.h"
#include "option_words.h"

#define TICK_MS 1000
/* What a killed process had sent may come after the question. Its end follows at once, so an answer counts once so long
 * has passed. */
#define LAST_WORDS_MS 300

struct question {
	struct list in_dir;
	struct directory *dir;
	uint64_t newer, older; /* sessions; NEWER 0: it is another mupdate server that asks; OLDER is DIR_ELSEWHERE: it
	                          is one that is asked */
	struct bytes key;      /* in those two cases */
	struct arena arena;    /* has what is below */
	const struct mupdate_line *line;
	const char *name, *older_options;
	dir_claim_fn *again;
	struct timer *ticker;
	uint64_t left_ms;
	bool is_answered;
};

bool dir_rival_is_other(const char *options, struct bytes others, bool same_place)
{
	struct bytes a = option_words_find(bytes_of(options), "instance"), b = option_words_find(others, "instance");

	return a.n == 0 && b.n == 0 ? !same_place : !bytes_equal(a, b);
}

static void free_question(struct question *q)
{
	list_remove(&q->in_dir);
	timer_free(&q->ticker);
	arena_fini(&q->arena);
	free(q);
}

/* "host mail1, process 4711, connected from 192.0.2.21:40000" */
static void describe(struct buffer *to, struct bytes options, const struct dir_session *s)
{
	struct bytes host = option_words_find(options, "host"), pid = option_words_find(options, "pid");

	if (host.n > 0)
		buffer_addf(to, "host %.*s, process %.*s, ", BYTES_FMT(host), BYTES_FMT(pid));
	if (s != NULL)
		buffer_addf(to, "connected from %s", conn_peer(s->conn));
	else
		buffer_add_str(to, "connected to another mupdate server");
}

static void refuse(struct question *q, struct dir_session *newer, const struct dir_session *older)
{
	struct buffer text = { 0 };
	struct node_line claim = { .options = BYTES_NONE };

	buffer_addf(&text, DIR_TAKEN "%s runs already (", q->name);
	describe(&text, bytes_of(q->older_options), older);
	buffer_add_str(&text, "), and this is another process (");
	(void)node_line_read(q->line, &claim); /* which it is, or it would not have come so far */
	describe(&text, claim.options, newer);
	buffer_add_str(&text, "): give this one a \"member\" name and addresses of its own, or stop the other first");
	buffer_add_u8(&text, '\0');
	log_event(LOG_WARNING, "directory.claim.refused", LOG_STR("name", q->name),
	          LOG_STR("peer", conn_peer(newer->conn)),
	          LOG_STR("older", older != NULL ? conn_peer(older->conn) : ""));
	newer->is_checked = false;
	dir_answer(newer, q->line->tag, "NO", (const char *)text.p);
	buffer_fini(&text);
}

/* The older process lives, or it does not. */
static void decide(struct question *q, bool is_alive)
{
	struct directory *d = q->dir;
	struct dir_session *newer = dir_session_find(d, q->newer), *older = dir_session_find(d, q->older);

	list_remove(&q->in_dir); /* what follows may ask again */
	if (q->newer == 0 && is_alive)
		dir_presence_again(d, q->key);
	if (newer != NULL && !newer->is_over) {
		newer->is_claiming = false;
		if (is_alive && (older != NULL || q->older == DIR_ELSEWHERE))
			refuse(q, newer, older);
		else
			q->again(newer, q->line);
		dir_session_resume(newer);
	}
	free_question(q);
}

static void too_late(struct question *q)
{
	struct dir_session *older = dir_session_find(q->dir, q->older);
	bool knows_question = option_words_find(bytes_of(q->older_options), "instance").n > 0;

	/* That mupdate server does not answer, or is of a version that knows no question. */
	if (q->older == DIR_ELSEWHERE)
		dir_presence_give_up(q->dir, q->key);
	if (older != NULL && !knows_question && conn_is_acked(older->conn)) {
		decide(q, true);
		return;
	}
	if (older != NULL) {
		log_event(LOG_WARNING, "directory.session.silent", LOG_U64("conn", older->id), LOG_STR("name", q->name),
		          LOG_STR("peer", conn_peer(older->conn)));
		conn_abort(older->conn); /* its end decides */
		return;
	}
	decide(q, false);
}

/* Who waits is told so, lest it take this server for dead: a line that clients pass over. */
static void tick(void *arg)
{
	struct question *q = arg;
	struct dir_session *newer = dir_session_find(q->dir, q->newer);

	if (q->is_answered) {
		decide(q, true);
		return;
	}
	if (newer != NULL && !newer->is_over)
		conn_write(newer->conn, BYTES_LIT("* XWAIT\r\n"));
	q->left_ms -= q->left_ms < TICK_MS ? q->left_ms : TICK_MS;
	if (q->left_ms > 0)
		return;
	timer_stop(q->ticker);
	too_late(q);
}

static struct question *new_question(struct directory *d, uint64_t older, const char *options, uint64_t ms)
{
	struct question *q = must_calloc(1, sizeof(*q));

	q->dir = d;
	q->older = older;
	q->older_options = arena_str(&q->arena, bytes_of(options));
	q->left_ms = ms;
	q->ticker = timer_new(d->loop, tick, q);
	timer_start(q->ticker, TICK_MS, TICK_MS);
	list_push(&d->questions, &q->in_dir);
	return q;
}

/* S waits for the answer to Q. */
static void wait_for(struct question *q, struct dir_session *s, const struct mupdate_line *line, dir_claim_fn *again,
                     const char *name)
{
	q->newer = s->id;
	q->again = again;
	q->name = arena_str(&q->arena, bytes_of(name));
	q->line = mupdate_line_copy(&q->arena, line);
	s->is_claiming = true;
}

void dir_rival_ask(struct dir_session *s, const struct mupdate_line *line, dir_claim_fn *again,
                   struct dir_session *older, const char *options, const char *name)
{
	wait_for(new_question(s->dir, older->id, options, DIR_RIVAL_MS), s, line, again, name);
	conn_write(older->conn, BYTES_LIT("* XALIVE\r\n"));
}

void dir_rival_ask_elsewhere(struct dir_session *s, const struct mupdate_line *line, dir_claim_fn *again,
                             struct bytes key, const char *options, const char *name)
{
	struct question *q = new_question(s->dir, DIR_ELSEWHERE, options, DIR_RIVAL_ELSEWHERE_MS);

	q->key = arena_copy(&q->arena, key);
	wait_for(q, s, line, again, name);
	dir_presence_ask(s->dir, key);
}

void dir_rival_ask_for_others(struct directory *d, struct dir_session *older, struct bytes key, const char *options)
{
	struct question *q = new_question(d, older->id, options, DIR_RIVAL_MS);

	q->key = arena_copy(&q->arena, key);
	q->name = arena_str(&q->arena, key);
	conn_write(older->conn, BYTES_LIT("* XALIVE\r\n"));
}

void dir_rival_heard_elsewhere(struct directory *d, struct bytes key, bool is_alive)
{
	LIST_EACH(at, &d->questions)
	{
		struct question *q = LIST_OBJECT(at, struct question, in_dir);

		if (q->older == DIR_ELSEWHERE && bytes_equal(q->key, key))
			decide(q, is_alive);
	}
}

void dir_rival_heard(struct dir_session *s)
{
	LIST_EACH(at, &s->dir->questions)
	{
		struct question *q = LIST_OBJECT(at, struct question, in_dir);

		if (q->older != s->id || q->is_answered)
			continue;
		q->is_answered = true;
		timer_start(q->ticker, LAST_WORDS_MS, 0);
	}
}

void dir_rival_left(struct dir_session *s)
{
	struct list gone;

	list_init(&gone);
	LIST_EACH(at, &s->dir->questions)
	{
		struct question *q = LIST_OBJECT(at, struct question, in_dir);

		if (q->older == s->id || q->newer == s->id) {
			list_remove(&q->in_dir);
			list_push(&gone, &q->in_dir);
		}
	}
	while (!list_is_empty(&gone))
		decide(LIST_OBJECT(gone.next, struct question, in_dir), false);
}
