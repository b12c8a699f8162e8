/* intent_prefetch.c - the subjects of an intent give its mailboxes and users; the cases below add its messages. */
#include "intent_prefetch.h"

#include "imap_flags.h"
#include "intent_subject.h"
#include "trace.h"
#include "turn_trace.h"
#include "view_find.h"

struct intent_probe {
	struct prefetch *prefetch;
	const struct intent *intent;
};

static bool changes_names(const struct intent *in)
{
	return in->op == INTENT_CREATE || in->op == INTENT_DELETE || in->op == INTENT_RENAME ||
	       in->op == INTENT_RENAME_INBOX || in->op == INTENT_SET_ASIDE || in->op == INTENT_PURGE;
}

static void probe_subject_mailbox(const struct intent_probe *i, const struct mailbox *m)
{
	const struct intent *in = i->intent;
	struct prefetch *p = i->prefetch;

	prefetch_changed_mailbox(p, m);
	if (changes_names(in))
		prefetch_changed_name(p, m->name);
	if (changes_names(in) || in->op == INTENT_ATTRIBUTE || in->op == INTENT_SCRIPT)
		prefetch_usage(p, BYTES_NONE, m);
	if (in->op == INTENT_DELETE || in->op == INTENT_RENAME_INBOX)
		prefetch_contents(p, m, m->exists);
	if (in->op == INTENT_UNDELETE)
		prefetch_kept(p, m->id, PREFETCH_ALL_UIDS);
	if (in->op == INTENT_APPEND) {
		prefetch_delivery(p, m->id, in->append.op_id);
		prefetch_delivery(p, m->id, in->append.also_id);
	}
}

static void probe_subject(void *arg, const struct intent_subject *s)
{
	const struct intent_probe *i = arg;
	struct prefetch *p = i->prefetch;
	struct mailbox m;

	if (s->kind == SUBJECT_USER) {
		prefetch_server_attributes(p, s->name);
		prefetch_subscription(p, s->name);
	} else if (s->kind == SUBJECT_QUOTA_ROOT) {
		prefetch_changed_name(p, s->name);
		prefetch_tree(p, s->name, PREFETCH_MAX_NAMES);
	} else if (s->kind == SUBJECT_ID ? prefetch_mailbox(p, *s->id, &m) : prefetch_name(p, s->name, &m) != 0) {
		probe_subject_mailbox(i, &m);
	} else if (s->kind != SUBJECT_ID && changes_names(i->intent)) {
		prefetch_changed_name(p, s->name);
	}
}

static void probe_ranges(struct prefetch *p, mailbox_id_t mailbox, const struct uid_range *uids, size_t count,
                         unsigned parts)
{
	for (size_t i = 0; i < count; i++)
		prefetch_messages(p, mailbox, uids[i], parts);
}

/* The trace names a few messages by their Message-ID. */
static unsigned traced_parts(const struct uid_range *uids, size_t count)
{
	uint64_t total = 0;

	for (size_t i = 0; i < count; i++)
		total += (uint64_t)uids[i].last - uids[i].first + 1;
	return trace_is_on() && total <= NAMED_OF_INTENT ? PREFETCH_SUMMARIES : 0;
}

/* Only the records tell which messages have \Deleted. */
static void probe_deleted(struct prefetch *p, const struct mailbox *m, struct uid_range uids)
{
	struct prefetch_uids deleted = { .prefetch = p, .mailbox = m->id, .parts = PREFETCH_EXPUNGE };
	struct view_messages it;
	struct message msg;
	uint32_t count = 0;

	if (!prefetch_messages(p, m->id, uids, 0))
		return;
	if (trace_is_on() && m->deleted <= NAMED_OF_INTENT)
		deleted.parts |= PREFETCH_SUMMARIES;
	store_view_messages(p->view, m->id, uids.first, &it);
	while (count < m->deleted && view_messages_next(&it, &msg) && msg.uid <= uids.last) {
		if ((msg.flags & IMAP_FLAG_DELETED) != 0) {
			prefetch_uids_add(&deleted, msg.uid);
			count++;
		}
	}
	view_messages_end(&it);
	prefetch_uids_end(&deleted);
}

static void probe_expunge(struct prefetch *p, const struct intent_expunge *x)
{
	const struct uid_range all = PREFETCH_ALL_UIDS, *uids = x->is_all ? &all : x->uids;
	const size_t count = x->is_all ? 1 : x->uid_count;
	struct mailbox m;

	if (!x->only_deleted)
		probe_ranges(p, x->mailbox, uids, count, PREFETCH_EXPUNGE | traced_parts(uids, count));
	else if (prefetch_record(p, x->mailbox, &m))
		for (size_t i = 0; i < count; i++)
			probe_deleted(p, &m, uids[i]);
}

static void probe_attribute_changes(struct prefetch *p, const struct intent_attribute *a)
{
	for (size_t i = 0; i < a->changes.count; i++) {
		const struct attribute_change *c = &a->changes.at[i];

		prefetch_usage(p, c->user, NULL);
		if (a->name.n == 0 && a->mailbox == 0)
			prefetch_changed_attribute(p, c->user, c->name);
		if (c->words_unique_below.n > 0)
			prefetch_tree(p, c->words_unique_below, PREFETCH_MAX_NAMES);
	}
	probe_ranges(p, a->mailbox, a->uids, a->uid_count, PREFETCH_ATTRIBUTES | PREFETCH_TO_CHANGE);
}

static void probe_purge(struct prefetch *p, const struct intent_purge *purge)
{
	struct mailbox m;

	for (size_t i = 0, messages = 0; i < purge->count && messages < purge->most; i++) {
		if (!prefetch_mailbox(p, purge->mailboxes[i], &m))
			continue;
		prefetch_changed_name(p, m.name);
		prefetch_contents(p, &m, purge->most - messages);
		messages += m.exists;
	}
}

void intent_prefetch(struct prefetch *p, struct intent *in)
{
	struct intent_probe probe = { p, in };

	prefetch_commit(p);
	prefetch_operation(p, &in->operation);
	intent_each_subject(in, probe_subject, &probe);
	if (in->op == INTENT_APPEND || in->op == INTENT_PLACE)
		prefetch_new_body(p);
	if (in->op == INTENT_PLACE)
		prefetch_messages(p, in->place.source, (struct uid_range){ in->place.replaced, in->place.replaced },
		                  PREFETCH_EXPUNGE | PREFETCH_SUMMARIES);
	else if (in->op == INTENT_STORE)
		probe_ranges(p, in->store.mailbox, in->store.uids, in->store.uid_count, PREFETCH_TO_CHANGE);
	else if (in->op == INTENT_EXPUNGE)
		probe_expunge(p, &in->expunge);
	else if (in->op == INTENT_COPY || in->op == INTENT_MOVE)
		probe_ranges(p, in->copy.mailbox, in->copy.uids, in->copy.uid_count,
		             (in->op == INTENT_MOVE ? PREFETCH_EXPUNGE : PREFETCH_ATTRIBUTES | PREFETCH_TO_SHARE) |
		                     traced_parts(in->copy.uids, in->copy.uid_count));
	else if (in->op == INTENT_ATTRIBUTE)
		probe_attribute_changes(p, &in->attribute);
	else if (in->op == INTENT_RECLAIM)
		prefetch_oldest_kept(p, in->reclaim.most);
	else if (in->op == INTENT_PURGE)
		probe_purge(p, &in->purge);
	for (size_t i = 0; in->op == INTENT_ARCHIVE && i < in->archive.count; i++)
		prefetch_archived(p, &in->archive.records[i], in->archive.bodies, in->archive.body_count);
}
