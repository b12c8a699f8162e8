/* context.c - see context.h. The command is parsed once more, into memory of the context's own: numbers and "$" in its
 * program are made UIDs as they were then, and "*" goes on to stand for what comes.
 *
 * BUGS: OLDER and YOUNGER are looked at when a message changes, not as time goes by. A damaged message that cannot be
 * repaired matches nothing. */
#include "context.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "answer.h"
#include "selected.h"
#include "clock.h"
#include "fetch_news.h"
#include "imap_writer.h"
#include "search_condition.h"
#include "seqset.h"

#define CONTEXT_LINE_MAX 8000

struct context_op {
	bool is_add;
	uint32_t position; /* from 1 of SORT's results; 0 of SEARCH's */
	uint32_t uid;
};

struct context {
	struct list in_box;
	struct arena arena;      /* holds CMD */
	struct imap_command cmd; /* its program is ready */
	struct session *session;
	struct matcher *matcher; /* owned */
	struct map undecided;    /* UIDs of changed messages that have to be evaluated again */
	uint8_t *bits;           /* owned; by index into the box: it is among the results */
	size_t bits_cap;         /* bytes */
	uint32_t *order;         /* owned; SORT: the results' UIDs in their order */
	size_t count, cap;
	uint32_t looked_uid;    /* up to here messages were looked at when they came */
	struct context_op *ops; /* owned; still to be told */
	size_t op_count, op_cap;
	bool has_failed;            /* the archive was needed and unavailable, so the updates end */
	struct fetch_news *waiting; /* the response for the next new message, while it waits for a read */
};

static bool is_sort(const struct context *x)
{
	return x->cmd.verb == IMAP_SORT;
}

static bool has_bit(const struct context *x, size_t index)
{
	return index / 8 < x->bits_cap && (x->bits[index / 8] >> index % 8 & 1) != 0;
}

static void set_bit(struct context *x, size_t index, bool is_on)
{
	if (index / 8 >= x->bits_cap) {
		size_t cap = index / 8 + index / 16 + 64;

		x->bits = must_realloc(x->bits, cap, 1);
		memset(x->bits + x->bits_cap, 0, cap - x->bits_cap);
		x->bits_cap = cap;
	}
	if (is_on)
		x->bits[index / 8] |= (uint8_t)(1u << index % 8);
	else
		x->bits[index / 8] &= (uint8_t) ~(1u << index % 8);
}

static void free_context(struct context *x)
{
	list_remove(&x->in_box);
	fetch_news_free(&x->waiting);
	matcher_free(&x->matcher);
	arena_fini(&x->arena);
	map_fini(&x->undecided);
	free(x->bits);
	free(x->order);
	free(x->ops);
	free(x);
}

static struct context *find(const struct selected *selected, struct bytes tag)
{
	if (selected->contexts.next == NULL)
		return NULL;
	LIST_EACH(l, &selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);

		if (bytes_equal(x->cmd.tag, tag))
			return x;
	}
	return NULL;
}

bool contexts_are_there(const struct selected *selected)
{
	return selected->contexts.next != NULL && !list_is_empty(&selected->contexts);
}

void contexts_write_tags(const struct selected *selected, struct buffer *to)
{
	if (!contexts_are_there(selected))
		return;
	LIST_EACH(l, &selected->contexts)
	{
		buffer_add_u8(to, ' ');
		buffer_add(to, LIST_OBJECT(l, struct context, in_box)->cmd.tag);
	}
}

bool context_check(struct session *s, struct command *cmd)
{
	if ((cmd->c.return_options & SEARCH_RETURN_UPDATE) == 0 || s->selected == NULL ||
	    find(s->selected, cmd->c.tag) == NULL)
		return true;
	(void)answer_bad(cmd, "that tag is in use with results that are kept up to date");
	return false;
}

static bool test_pinned(void *arg, const void *custom, const struct match_candidate *c)
{
	const struct context *x = arg;

	return condition_is_met(custom, x->session->selected, c);
}

static void wake_session(void *arg)
{
	const struct context *x = arg;

	session_wake(x->session);
}

static void write_noupdate(struct session *s, struct bytes tag, const char *why)
{
	struct buffer line = { 0 };

	buffer_add_str(&line, "* NO [NOUPDATE ");
	imap_write_string(&line, tag, false);
	buffer_addf(&line, "] %s\r\n", why);
	session_send(s, &line);
}

static void refuse(struct session *s, struct command *cmd, const char *why)
{
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	write_noupdate(s, cmd->c.tag, why);
}

static size_t count_contexts(const struct selected *selected)
{
	size_t n = 0;

	LIST_EACH(l, &selected->contexts)
	n++;
	return n;
}

void context_add(struct session *s, struct command *cmd, const struct query_result *found)
{
	const uint32_t *results = found->positions;
	const size_t count = found->count;
	struct selected *selected = s->selected;
	struct context *x;
	struct bytes bytes;
	struct fault why;

	if ((cmd->c.return_options & SEARCH_RETURN_UPDATE) == 0)
		return;
	if (selected->contexts.next == NULL)
		list_init(&selected->contexts);
	if (cmd->limited_uid != 0) {
		refuse(s, cmd, "not all of the mailbox was searched");
		return;
	}
	if (!query_can_place(cmd->c.criteria, cmd->c.criterion_count)) {
		refuse(s, cmd, "an order by relevancy or annotations is not kept up to date");
		return;
	}
	if (count_contexts(selected) >= s->backend->limits->max_contexts) {
		refuse(s, cmd, "too many results are kept up to date");
		return;
	}
	x = must_calloc(1, sizeof(*x));
	list_push(&selected->contexts, &x->in_box);
	selected->tags_are_new = true;
	bytes = arena_copy(&x->arena, cmd->bytes);
	x->session = s;
	if (imap_command_parse(bytes, &s->backend->limits->command, &x->arena, &x->cmd, &why) == IMAP_PARSE_OK) {
		const struct filter_spec filter = { x->cmd.search->children, x->cmd.charset, test_pinned, wake_session,
			                            x };

		x->matcher = matcher_new(&s->user, &filter, &why);
	}
	if (x->matcher == NULL) { /* the limits have changed since the command was parsed */
		free_context(x);
		refuse(s, cmd, "not now");
		return;
	}
	conditions_pin(&x->cmd, selected, &x->arena);
	x->looked_uid = selected->count > 0 ? selected->uids[selected->count - 1] : 0;
	if (selected->count > 0)
		set_bit(x, selected->count - 1, false);
	for (size_t i = 0; i < count; i++)
		set_bit(x, results[i], true);
	if (!is_sort(x))
		return;
	x->count = x->cap = count;
	x->order = must_realloc(NULL, count + 1, sizeof(*x->order));
	for (size_t i = 0; i < count; i++)
		x->order[i] = selected->uids[results[i]];
}

bool context_cancel(struct selected *selected, struct bytes tag)
{
	struct context *x = find(selected, tag);

	if (x != NULL)
		free_context(x);
	selected->tags_are_new = true;
	return x != NULL;
}

void contexts_free(struct selected *selected)
{
	if (selected->contexts.next == NULL)
		return;
	LIST_EACH(l, &selected->contexts)
	free_context(LIST_OBJECT(l, struct context, in_box));
}

static void note(struct context *x, bool is_add, size_t position, uint32_t uid)
{
	if (x->op_count == x->op_cap) {
		x->op_cap = x->op_cap == 0 ? 16 : x->op_cap + x->op_cap / 2;
		x->ops = must_realloc(x->ops, x->op_cap, sizeof(*x->ops));
	}
	x->ops[x->op_count++] = (struct context_op){ is_add, (uint32_t)position, uid };
}

static void add_result(struct context *x, struct store_view *v, const struct selected *selected,
                       const struct message *msg, size_t index)
{
	size_t place = 0;

	set_bit(x, index, true);
	if (is_sort(x)) {
		place = query_place(v, selected->id, x->cmd.criteria, x->cmd.criterion_count, x->order, x->count, msg);
		if (x->count == x->cap) {
			x->cap += x->cap / 2 + 16;
			x->order = must_realloc(x->order, x->cap, sizeof(*x->order));
		}
		memmove(x->order + place + 1, x->order + place, (x->count - place) * sizeof(*x->order));
		x->order[place] = msg->uid;
		x->count++;
	}
	note(x, true, is_sort(x) ? place + 1 : 0, msg->uid);
}

static void remove_result(struct context *x, uint32_t uid, size_t index)
{
	size_t place = 0;

	set_bit(x, index, false);
	if (is_sort(x)) {
		while (place < x->count && x->order[place] != uid)
			place++;
		if (place == x->count)
			return;
		x->count--;
		memmove(x->order + place, x->order + place + 1, (x->count - place) * sizeof(*x->order));
	}
	note(x, false, is_sort(x) ? place + 1 : 0, uid);
}

/* Update the results for MSG. False: it is not decided yet, or its FETCH response waits for a read. */
static bool look(struct context *x, struct session *s, struct store_view *v, const struct mailbox *m,
                 const struct message *msg, size_t index, uint64_t until_ns)
{
	const struct match_candidate c = { v, m, msg, index, clock_wall_s() };
	const enum match_verdict verdict = x->has_failed ? MATCH_UNREADABLE : matcher_test(x->matcher, &c, until_ns);

	x->has_failed = matcher_has_missed_archive(x->matcher);
	if (x->has_failed)
		return true;
	if (verdict == MATCH_AGAIN || verdict == MATCH_WAITS)
		return false;
	/* The FETCH response for a new message precedes its ADDTO (RFC 5465 sections 5.2 and 7). */
	if (verdict == MATCH_YES && msg->uid > x->looked_uid && x->cmd.update_item_count > 0 &&
	    !fetch_news_send(s, &x->waiting, v, m, (uint32_t)index + 1, msg, x->cmd.update_items,
	                     x->cmd.update_item_count))
		return false;
	if (verdict == MATCH_YES && !has_bit(x, index))
		add_result(x, v, s->selected, msg, index);
	else if (verdict != MATCH_YES && has_bit(x, index))
		remove_result(x, msg->uid, index);
	return true;
}

void contexts_look(struct session *s, struct store_view *v, const struct mailbox *m, const struct message *msg,
                   size_t index, uint64_t until_ns)
{
	LIST_EACH(l, &s->selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);

		if (matcher_suspended_uid(x->matcher) == msg->uid)
			matcher_discard(x->matcher);
		if (msg->uid > x->looked_uid)
			continue;
		/* The partial results for another message are not given up. */
		if (matcher_suspended_uid(x->matcher) != 0 ||
		    (matcher_has_strings(x->matcher) && clock_mono_ns() > until_ns) ||
		    !look(x, s, v, m, msg, index, until_ns))
			(void)map_put_u64(&x->undecided, msg->uid, x);
	}
}

void contexts_gone(struct session *s, size_t index)
{
	LIST_EACH(l, &s->selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);

		if (has_bit(x, index))
			remove_result(x, s->selected->uids[index], index);
	}
}

/* False: UID, which is among the changed messages, is still not decided. */
static bool look_again(struct context *x, struct session *s, struct store_view *v, const struct mailbox *m,
                       uint32_t uid, uint64_t until_ns)
{
	const uint32_t number = selected_number(s->selected, uid);
	struct message msg;

	if (clock_mono_ns() > until_ns || (number != 0 && store_view_message(v, m->id, uid, &msg, NULL) == STORE_OK &&
	                                   !look(x, s, v, m, &msg, number - 1, until_ns)))
		return false;
	(void)map_take_u64(&x->undecided, uid);
	return true;
}

/* False: some are left. */
static bool look_at_changed(struct context *x, struct session *s, struct store_view *v, const struct mailbox *m,
                            uint64_t until_ns)
{
	uint64_t uid = matcher_suspended_uid(x->matcher);

	if (map_get_u64(&x->undecided, uid) != NULL && !look_again(x, s, v, m, (uint32_t)uid, until_ns))
		return false;
	MAP_EACH (entry, &x->undecided) {
		memcpy(&uid, entry.key.p, sizeof(uid));
		if (!look_again(x, s, v, m, (uint32_t)uid, until_ns))
			return false;
	}
	map_fini(&x->undecided);
	return true;
}

/* False: some are left. */
static bool look_at_new(struct context *x, struct session *s, struct store_view *v, const struct mailbox *m,
                        uint64_t until_ns)
{
	const struct selected *selected = s->selected;
	struct message_reader reader = { .view = v, .mailbox = selected->id };
	struct message msg;
	size_t i = selected_position(selected, x->looked_uid + 1);

	for (size_t done = 0; i < selected->count && selected_has_time(done, until_ns); i++, done++) {
		if (message_reader_get(&reader, selected->uids[i], &msg) && !look(x, s, v, m, &msg, i, until_ns))
			break;
		x->looked_uid = selected->uids[i];
	}
	message_reader_end(&reader);
	if (i >= selected->count)
		fetch_news_free(&x->waiting);
	return i >= selected->count;
}

bool contexts_take_new(struct session *s, struct store_view *v, const struct mailbox *m, uint64_t until_ns)
{
	bool is_all = true;

	LIST_EACH(l, &s->selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);

		if (look_at_changed(x, s, v, m, until_ns) && look_at_new(x, s, v, m, until_ns))
			matcher_discard(x->matcher); /* a message that is still suspended was expunged */
		else if (!matcher_is_waiting(x->matcher) && !fetch_news_is_pending(x->waiting))
			is_all = false;
	}
	return is_all;
}

/* Telling. */

static int by_uid(const void *a, const void *b)
{
	const struct context_op *x = a, *y = b;

	return x->uid < y->uid ? -1 : x->uid > y->uid;
}

static uint32_t number_of(const struct context *x, const struct selected *selected, uint32_t uid)
{
	return x->cmd.is_uid ? uid : selected_number(selected, uid);
}

static void begin_line(struct buffer *line, const struct context *x)
{
	buffer_clear(line);
	buffer_add_str(line, "* ESEARCH (TAG ");
	imap_write_string(line, x->cmd.tag, false);
	buffer_add_str(line, x->cmd.is_uid ? ") UID" : ")");
}

static void end_line(struct session *s, struct buffer *line)
{
	buffer_add_str(line, "\r\n");
	session_write(s, buffer_bytes(line));
}

/* " ADDTO (0 4:7,9)": those of the ops, sorted by UID, that are of the kind. */
static void write_set(struct session *s, const struct context *x, bool is_add, struct buffer *line)
{
	struct seq_range r = { 0, 0 };
	bool has_begun = false;

	for (size_t i = 0; i <= x->op_count; i++) {
		bool is_one = i < x->op_count && x->ops[i].is_add == is_add;
		uint32_t n = is_one ? number_of(x, s->selected, x->ops[i].uid) : 0;

		if (i < x->op_count && n == 0)
			continue;
		if (n != 0 && r.first != 0 && n == r.last + 1) {
			r.last = n;
			continue;
		}
		if (r.first != 0) {
			buffer_add_str(line, !has_begun ? is_add ? " ADDTO (0 " : " REMOVEFROM (0 " : ",");
			seqset_write(line, &r, 1);
			has_begun = true;
			if (line->n > CONTEXT_LINE_MAX && n != 0) {
				buffer_add_u8(line, ')');
				end_line(s, line);
				begin_line(line, x);
				has_begun = false;
			}
		}
		r = (struct seq_range){ n, n };
	}
	if (has_begun)
		buffer_add_u8(line, ')');
}

/* " REMOVEFROM (3 17) ADDTO (1 20 5 21)": one after the other. */
static void write_moves(struct session *s, const struct context *x, struct buffer *line)
{
	bool is_open = false;

	for (size_t i = 0; i < x->op_count; i++) {
		const struct context_op *op = &x->ops[i];

		if (is_open && (op->is_add != x->ops[i - 1].is_add || line->n > CONTEXT_LINE_MAX)) {
			buffer_add_u8(line, ')');
			is_open = false;
			if (line->n > CONTEXT_LINE_MAX) {
				end_line(s, line);
				begin_line(line, x);
			}
		}
		buffer_add_str(line, is_open ? " " : op->is_add ? " ADDTO (" : " REMOVEFROM (");
		buffer_addf(line, "%u %u", op->position, number_of(x, s->selected, op->uid));
		is_open = true;
	}
	buffer_add_u8(line, ')');
}

void contexts_tell(struct session *s)
{
	struct buffer line = { 0 };

	if (!contexts_are_there(s->selected))
		return;
	LIST_EACH(l, &s->selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);

		if (x->has_failed) {
			write_noupdate(s, x->cmd.tag, "archived mail cannot be searched now");
			free_context(x);
			continue;
		}
		if (x->op_count == 0)
			continue;
		begin_line(&line, x);
		if (is_sort(x)) {
			write_moves(s, x, &line);
		} else {
			qsort(x->ops, x->op_count, sizeof(*x->ops), by_uid);
			write_set(s, x, false, &line);
			write_set(s, x, true, &line);
		}
		end_line(s, &line);
		x->op_count = 0;
	}
	buffer_fini(&line);
}

void contexts_drop(struct selected *selected, const uint32_t *index, size_t count)
{
	if (selected->contexts.next == NULL)
		return;
	LIST_EACH(l, &selected->contexts)
	{
		struct context *x = LIST_OBJECT(l, struct context, in_box);
		size_t to = 0, g = 0;

		for (size_t i = 0; i < selected->count; i++) {
			if (g < count && index[g] == i)
				g++;
			else
				set_bit(x, to++, has_bit(x, i));
		}
		for (; to < selected->count; to++)
			set_bit(x, to, false);
	}
}
