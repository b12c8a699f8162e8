/* fe_imap_retract.c - XRETRACT removes messages whatever the user's rights are. A server without that command (Cyrus,
 * or an earlier version) gets SELECT, UID STORE and UID EXPUNGE, for which the user needs the rights. */
#include "fe_imap_retract.h"

#include <stdio.h>

#include "arena_grow.h"
#include "fe_imap.h"
#include "fe_imap_link.h"
#include "fe_imap_operation.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "log.h"

enum retract_step { RETRACT_DIRECT, RETRACT_SELECT, RETRACT_STORE, RETRACT_EXPUNGE, RETRACT_IMPOSSIBLE };

struct retract {
	struct fe_operation operation;
	struct fe_copies *copies; /* the ranges are consumed from the front */
	enum retract_step step;
	uint64_t selected_on; /* the id of the connection on which the target is selected; 0: none */
	bool is_same_mailbox; /* SELECT has returned the UIDVALIDITY of the copies */
	bool has_failed;
	const char *status, *text;
};

struct fe_copies *fe_copies_new(struct fe_imap *s, struct bytes name, struct bytes internal, const char *server)
{
	struct fe_copies *c = arena_zalloc(&s->cmd.arena, sizeof(*c));

	c->name = name;
	c->internal = internal;
	(void)snprintf(c->server, sizeof(c->server), "%s", server);
	return c;
}

bool fe_copies_add(struct fe_imap *s, struct fe_copies *c, struct bytes text)
{
	struct cursor in = cursor_of(text);
	struct arena a = { 0 };
	struct seqset set;
	struct fault why;
	uint64_t uidvalidity;
	bool ok = imap_take_number(&in, UINT32_MAX, &uidvalidity, &why) && cursor_take(&in, ' ') &&
	          seqset_parse(&in, &a, text.n, &set, &why) && !set.has_star && !set.is_saved &&
	          (c->count == 0 || c->uidvalidity == uidvalidity);

	for (size_t i = 0; ok && i < set.count; i++) {
		c->uidvalidity = (uint32_t)uidvalidity;
		if (c->count > 0 && c->uids[c->count - 1].last + 1 == set.ranges[i].first) {
			c->uids[c->count - 1].last = set.ranges[i].last;
			continue;
		}
		c->uids = arena_grow(&s->cmd.arena, c->uids, c->count, &c->cap, sizeof(*c->uids));
		c->uids[c->count++] = set.ranges[i];
	}
	arena_fini(&a);
	return ok;
}

static void drop_ranges(struct fe_copies *c, size_t count)
{
	c->uids += count;
	c->count -= count;
	c->cap -= count;
}

void fe_copies_keep(struct fe_copies *c, size_t count)
{
	while (c->count > 0 && count > c->uids[0].last - c->uids[0].first) {
		count -= (size_t)(c->uids[0].last - c->uids[0].first) + 1;
		drop_ranges(c, 1);
	}
	if (c->count > 0)
		c->uids[0].first += (uint32_t)count;
}

static struct retract *retract_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct retract, operation);
}

static size_t ranges_in_step(const struct fe_copies *c)
{
	return c->count < FE_MAX_RANGES ? c->count : FE_MAX_RANGES;
}

static void unselect_target(struct fe_imap *s)
{
	struct retract *j = retract_of(s);

	LIST_EACH(m, &s->links)
	{
		struct imap_link *l = LIST_OBJECT(m, struct imap_link, in_session);

		if (conn_id(l->base.conn) == j->selected_on)
			imap_link_unselect(l);
	}
	j->selected_on = 0;
}

static void retract_next(struct fe_imap *s)
{
	struct retract *j = retract_of(s);

	while (j->copies != NULL && j->copies->count == 0) {
		unselect_target(s);
		j->copies = j->copies->next;
	}
	if (j->copies != NULL) {
		fe_operation_ask(s, j->copies->internal, j->copies->server);
	} else if (j->has_failed) {
		fe_imap_end(s, j->status,
		            arena_printf(&s->cmd.arena, "%s; some new messages remain in the target", j->text));
	} else {
		fe_imap_end(s, j->status, j->text);
	}
}

/* The step depends on the connection, which a retry replaces. SELECT would close the client's mailbox if that is on the
 * same connection, and under NOTIFY the target's updates would be taken for the client's. */
static enum retract_step step_on(const struct fe_imap *s, const struct imap_link *l)
{
	const struct retract *j = retract_of(s);

	if (l->can_retract)
		return RETRACT_DIRECT;
	if (l == s->selected.link || s->notify != NULL)
		return RETRACT_IMPOSSIBLE;
	return conn_id(l->base.conn) == j->selected_on ? j->step : RETRACT_SELECT;
}

static void retract_write(struct fe_imap *s, struct buffer *out)
{
	struct retract *j = retract_of(s);
	const struct fe_copies *c = j->copies;

	j->step = step_on(s, s->cmd.link);
	buffer_add_str(out, FE_TAG " ");
	switch (j->step) {
	case RETRACT_DIRECT:
		buffer_add_str(out, "XRETRACT ");
		imap_write_astring(out, c->name, true);
		buffer_add_u8(out, ' ');
		seqset_write(out, c->uids, ranges_in_step(c));
		buffer_addf(out, " \"%u\" ", c->uidvalidity);
		imap_write_string(out, c->id, true);
		break;
	case RETRACT_SELECT:
		j->is_same_mailbox = false;
		buffer_add_str(out, "SELECT ");
		imap_write_astring(out, c->name, true);
		break;
	case RETRACT_STORE:
		buffer_add_str(out, "UID STORE ");
		seqset_write(out, c->uids, ranges_in_step(c));
		buffer_add_str(out, " +FLAGS.SILENT (\\Deleted)");
		break;
	case RETRACT_EXPUNGE:
		buffer_add_str(out, "UID EXPUNGE ");
		seqset_write(out, c->uids, ranges_in_step(c));
		break;
	case RETRACT_IMPOSSIBLE:
		buffer_add_str(out, "NOOP");
		break;
	}
	buffer_add_str(out, "\r\n");
}

static bool retract_untagged(struct fe_imap *s, struct bytes response)
{
	struct retract *j = retract_of(s);
	struct imap_response r;
	uint64_t uidvalidity;

	if (j->step == RETRACT_SELECT && imap_response_parse(response, &r) &&
	    bytes_starts_nocase(r.code, BYTES_LIT("UIDVALIDITY ")) &&
	    bytes_to_u64(bytes_from(r.code, bytes_find(r.code, ' ') + 1), UINT32_MAX, &uidvalidity))
		j->is_same_mailbox = uidvalidity == j->copies->uidvalidity;
	return false;
}

static void retract_lost(struct fe_imap *s, const char *why)
{
	struct retract *j = retract_of(s);

	log_event(LOG_WARNING, "frontend.imap.copies_left", LOG_U64("conn", s->id), LOG_STR("user", s->user),
	          LOG_BYTES("mbox", j->copies->internal), LOG_STR("why", why));
	j->has_failed = true;
	j->copies->count = 0;
	retract_next(s);
}

static void retract_tagged(struct fe_imap *s, const struct imap_response *r)
{
	struct retract *j = retract_of(s);
	const bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	if (is_ok && j->step == RETRACT_SELECT)
		j->selected_on = conn_id(s->cmd.link->base.conn);
	if (!is_ok) {
		retract_lost(s, arena_str(&s->cmd.arena, r->rest));
		return;
	}
	if (j->step == RETRACT_IMPOSSIBLE || (j->step == RETRACT_SELECT && !j->is_same_mailbox)) {
		retract_lost(s, "the server has no XRETRACT, and the mailbox cannot be selected");
		return;
	}
	if (j->step == RETRACT_DIRECT || j->step == RETRACT_EXPUNGE)
		drop_ranges(j->copies, ranges_in_step(j->copies));
	j->step = j->step == RETRACT_STORE ? RETRACT_EXPUNGE : RETRACT_STORE;
	retract_next(s);
}

void fe_retract_and_fail(struct fe_imap *s, struct fe_copies *c, const char *status, const char *text)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct retract),
		                                       .outlives_client = true,
		                                       .write = retract_write,
		                                       .untagged = retract_untagged,
		                                       .tagged = retract_tagged,
		                                       .lost = retract_lost };
	struct retract *j = fe_operation_begin(s, &kind);

	j->copies = c;
	j->status = status;
	j->text = text;
	retract_next(s);
}
