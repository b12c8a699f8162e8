/* session_prefetch.c - what each IMAP command reads before its first pause. Commands that pass over many messages
 * prefetch those themselves, and the writer prefetches for changes. */
#include "session_private.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "context.h"
#include "fetch_answer.h"
#include "list_ranges.h"
#include "long_name.h"
#include "selected.h"
#include "status.h"
#include "uid_list.h"
#include "view_find.h"

static void prefetch_list_ranges(struct prefetch *p, const struct names *names, const struct imap_command *c)
{
	struct arena a = { 0 };
	struct list_ranges ranges;
	struct lister lister;

	if (lister_wants_separator(c) || !prefetch_domains(p))
		return;
	lister_init(&lister, names, c, NULL);
	ranges = list_ranges_of(&lister, store_view_find_domains, p->view, &a);
	for (size_t i = 0; i < ranges.count && i < PREFETCH_MAX_NAMES; i++)
		prefetch_tree(p, ranges.at[i].low, 1 + PREFETCH_MAX_NAMES / ranges.count);
	lister_fini(&lister);
	arena_fini(&a);
}

static mailbox_id_t prefetch_external(struct prefetch *p, struct session *s, struct bytes name, struct mailbox *m_r)
{
	const struct names_source source = prefetcher_names_source(p);
	struct names names = s->user.names;
	struct buffer internal = { 0 };
	mailbox_id_t id = 0;

	names.source = names.source != NULL ? &source : NULL;
	if (name.n > 0 && names_to_internal(&names, name, &internal, NULL))
		id = prefetch_name(p, buffer_bytes(&internal), m_r);
	buffer_fini(&internal);
	return id;
}

/* The INBOX alone, or all of the user's mailboxes. */
static void prefetch_own(struct prefetch *p, struct session *s, bool is_tree)
{
	struct buffer inbox = { 0 };
	struct mailbox m;

	names_inbox(&s->user.names, s->user.names.user, &inbox);
	(void)prefetch_name(p, buffer_bytes(&inbox), &m);
	buffer_add_u8(&inbox, '.');
	if (is_tree)
		prefetch_tree(p, buffer_bytes(&inbox), PREFETCH_MAX_NAMES);
	buffer_fini(&inbox);
}

/* The messages that the command names, if it reads them before they are changed or copied. */
static void prefetch_set(struct prefetch *p, const struct selected *selected, const struct imap_command *c,
                         unsigned parts)
{
	const uint32_t last = c->is_uid && selected->count > 0 ? selected->uids[selected->count - 1]
	                                                       : (uint32_t)selected->count;
	struct prefetch_uids saved = { .prefetch = p, .mailbox = selected->id, .parts = parts };
	struct seqset set = c->set;

	for (size_t i = 0; c->set.is_saved && i < selected->saved_count; i++)
		prefetch_uids_add(&saved, selected->saved[i]);
	prefetch_uids_end(&saved);
	if (set.count == 0 || last == 0)
		return;
	/* Overlapping ranges are merged, so that no message is probed twice. */
	set.ranges = memcpy(must_realloc(NULL, set.count, sizeof(*set.ranges)), set.ranges,
	                    set.count * sizeof(*set.ranges));
	seqset_resolve(&set, last);
	for (size_t i = 0; i < set.count; i++) {
		size_t from, to;

		selected_span(selected, &set.ranges[i], c->is_uid, &from, &to);
		if (from < to)
			(void)prefetch_messages(p, selected->id,
			                        (struct uid_range){ selected->uids[from], selected->uids[to - 1] },
			                        parts);
	}
	free(set.ranges);
}

/* Every command reports the changes of the selected mailbox. */
static void prefetch_selected(struct prefetch *p, const struct selected *selected, const struct imap_command *c)
{
	/* Results that are kept up to date test each message that changes. */
	const unsigned tested = contexts_are_there(selected) ? PREFETCH_SUMMARIES : 0;
	const bool is_reading = c->verb == IMAP_FETCH && fetch_sets_seen(c);
	struct mailbox m;

	if (!prefetch_record(p, selected->id, &m))
		return;
	if (m.highestmodseq != selected->modseq && prefetch_mailbox(p, selected->id, &m)) {
		prefetch_changes(p, &m, selected->modseq, tested);
		(void)prefetch_messages(p, m.id, (struct uid_range){ selected->last_uid + 1, UINT32_MAX }, 0);
	}
	if (c->verb == IMAP_FETCH && c->has_modseq)
		prefetch_changes(p, &m, c->modseq, 0);
	if (c->verb == IMAP_COPY || c->verb == IMAP_MOVE || c->verb == IMAP_REPLACE ||
	    (c->verb == IMAP_STORE && tested != 0) || is_reading)
		prefetch_set(p, selected, c, tested);
	if ((c->row->traits & IMAP_T_CHANGES) != 0 || is_reading) {
		(void)prefetch_mailbox(p, selected->id, &m);
		prefetch_server_attributes(p, BYTES_NONE); /* they may name a script for events */
	}
}

static void prefetch_named(struct prefetch *p, struct session *s, const struct imap_command *c)
{
	struct mailbox m;

	(void)prefetch_external(p, s, c->target, &m);
	if (prefetch_external(p, s, c->mailbox, &m) == 0)
		return;
	if (c->verb == IMAP_SELECT || c->verb == IMAP_EXAMINE) {
		uid_list_prefetch(p, &s->backend->mail.columns, &m);
		if (c->qresync != NULL && c->qresync->uidvalidity == m.uidvalidity)
			prefetch_changes(p, &m, c->qresync->modseq, 0);
	} else if (c->verb == IMAP_STATUS) {
		status_prefetch(p, s, &m, c->status_items);
	} else if (c->verb == IMAP_APPEND) {
		prefetch_server_attributes(p, BYTES_NONE);
	} else if (c->verb == IMAP_DELETE || c->verb == IMAP_RENAME) {
		prefetch_tree(p, m.name, PREFETCH_MAX_NAMES);
	}
}

static void prefetch_for_verb(struct prefetch *p, struct session *s, const struct imap_command *c)
{
	if (c->verb == IMAP_LOGIN || c->verb == IMAP_AUTHENTICATE)
		long_name_prefetch(p, s);
	switch (c->verb) {
	case IMAP_LOGIN:
	case IMAP_AUTHENTICATE:
	case IMAP_ENABLE:
	case IMAP_GETMETADATA:
	case IMAP_GETANNOTATION:
	case IMAP_GENURLAUTH:
	case IMAP_URLFETCH:
		prefetch_server_attributes(p, s->user.names.user);
		prefetch_own(p, s, false);
		break;
	case IMAP_XAUTOCREATE:
	case IMAP_SUBSCRIBE:
	case IMAP_UNSUBSCRIBE:
		prefetch_own(p, s, false);
		break;
	case IMAP_CREATE:
	case IMAP_RENAME:
	case IMAP_SETMETADATA:
		prefetch_own(p, s, true);
		break;
	case IMAP_LIST:
	case IMAP_LSUB:
	case IMAP_NOTIFY:
	case IMAP_ESEARCH:
		if (c->verb == IMAP_LIST && s->user.names.is_admin)
			prefetch_list_ranges(p, &s->user.names, c);
		else if (c->verb != IMAP_LSUB)
			prefetch_listable(p, &s->user.names);
		if (c->verb != IMAP_LIST || (c->list_options & (LIST_SELECT_SUBSCRIBED | LIST_RETURN_SUBSCRIBED)) != 0)
			prefetch_subscriptions(p, s->user.names.user);
		break;
	default:
		break;
	}
}

bool session_prefetch(struct session *s, const struct command *cmd)
{
	const struct imap_command *c = &cmd->c;
	struct prefetch p = { 0 };
	bool waits;

	if (s->state == SESSION_NOT_AUTHED || (p.view = backend_view(s->backend, NULL)) == NULL)
		return false;
	prefetch_operation(&p, &s->next_operation);
	if (s->state == SESSION_SELECTED)
		prefetch_selected(&p, s->selected, c);
	if (c->verb != IMAP_LIST && c->verb != IMAP_LSUB)
		prefetch_named(&p, s, c);
	prefetch_for_verb(&p, s, c);
	waits = prefetcher_wait(&s->prefetcher, &p);
	store_view_close(&p.view);
	return waits;
}

bool session_prefetch_login(void *session, struct bytes authcid, struct bytes authzid)
{
	return prefetcher_wait_for_login(&((struct session *)session)->prefetcher, authcid, authzid);
}
