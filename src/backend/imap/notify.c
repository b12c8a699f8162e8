/* notify.c - which mailboxes are watched, and what happens to them. What is told is notify_tell.c's. */
#include "notify.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "answer.h"
#include "selected.h"
#include "fetch_news.h"
#include "metadata.h"
#include "notify_private.h"

unsigned notify_events_of(const struct notify *n, struct bytes internal)
{
	unsigned events = 0;

	for (size_t i = 0; i < n->cmd.group_count; i++) {
		const struct notify_group *g = &n->cmd.groups[i];

		if ((g->events & ~events) == 0)
			continue;
		if (g->filter.kind == FILTER_SUBSCRIBED
		            ? map_get(&n->subscribed, internal) != NULL
		            : mailbox_filter_has(&g->filter, &n->session->user.names, internal))
			events |= g->events;
	}
	return events;
}

void notify_mark(struct notify_mailbox *b, unsigned pending)
{
	b->pending |= pending;
	if (list_is_empty(&b->in_pending))
		list_push(&b->notify->pending, &b->in_pending);
	session_wake(b->notify->session);
}

static void selected_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	(void)mailbox;
	if ((what & (STORE_CHANGE_MESSAGES | STORE_CHANGE_ATTRIBUTES)) != 0)
		notify_mark(LIST_OBJECT(w, struct notify_mailbox, watcher), PENDING_CHANGED);
}

struct notify_mailbox *notify_add_box(struct notify *n, struct store_view *v, const struct mailbox *m, unsigned events)
{
	struct notify_mailbox *b;

	if (n->mailboxes.n >= n->session->backend->limits->max_notify_mailboxes) {
		n->is_over = true;
		session_wake(n->session);
		return NULL;
	}
	b = must_calloc(1, sizeof(*b));
	*b = (struct notify_mailbox){ .notify = n,
		                      .id = m->id,
		                      .name = bytes_to_str(m->name),
		                      .events = events,
		                      .exists = m->exists,
		                      .uidnext = m->uidnext,
		                      .unseen = m->unseen,
		                      .uidvalidity = m->uidvalidity,
		                      .modseq = m->highestmodseq };
	b->knew_groups = mail_depends_on_groups(&n->session->user, m->name, m->acl) &&
	                 mail_knows_groups(&n->session->user);
	list_init(&b->in_pending);
	b->watcher.changed = selected_changed;
	(void)map_put_u64(&n->mailboxes, b->id, b);
	watcher_set(n->session->client.shard, &b->watcher, b->id);
	if ((events & NOTIFY_MAILBOX_METADATA) != 0)
		notify_read_entries(n->session, v, b->id, &b->entries, NULL);
	return b;
}

void notify_drop_box(struct notify_mailbox *b)
{
	(void)map_take_u64(&b->notify->mailboxes, b->id);
	watcher_set(b->notify->session->client.shard, &b->watcher, 0);
	list_remove(&b->in_pending);
	notify_entries_fini(&b->entries);
	free(b->name);
	free(b->old_name);
	free(b);
}

/* What of EVENTS can be told to somebody with RIGHTS (RFC 5465 section 5). */
static unsigned allowed(acl_rights_t rights, unsigned events)
{
	if (!access_grants(MAY_LIST, rights))
		return 0;
	return access_grants(MAY_LIST_AND_READ, rights) ? events
	                                                : events & (NOTIFY_MAILBOX_NAME | NOTIFY_SUBSCRIPTION_CHANGE);
}

static acl_rights_t rights_of(struct notify *n, const struct mailbox *m)
{
	return names_is_visible(&n->session->user.names, m->name) ? mail_rights(&n->session->user, m->name, m->acl) : 0;
}

/* The mailbox is there, or is another than it was: watch it as is wanted now. */
static void look_at(struct notify *n, struct store_view *v, const struct mailbox *m, uint32_t what)
{
	struct notify_mailbox *b = map_get_u64(&n->mailboxes, m->id);
	acl_rights_t rights = rights_of(n, m);
	unsigned wanted = notify_events_of(n, m->name), events = allowed(rights, wanted);
	bool is_seen = wanted != 0 && access_grants(MAY_LIST, rights);

	if (b == NULL) {
		b = is_seen ? notify_add_box(n, v, m, events) : NULL;
		if (b != NULL && events != wanted)
			b->pending |= PENDING_ACCESS; /* told before the OK, or with the rest */
		if (b != NULL && what != 0)
			notify_mark(b, PENDING_NEW);
		if (b != NULL && (what & STORE_CHANGE_CREATED) != 0 && m->uidnext > 1) {
			/* Messages have come since, before another thread's word of the mailbox reached here. */
			b->exists = b->unseen = 0;
			b->uidnext = 1;
			notify_mark(b, PENDING_CHANGED);
		}
		return;
	}
	if (!bytes_equal_str(m->name, b->name)) {
		if (b->old_name == NULL)
			b->old_name = b->name;
		else
			free(b->name);
		b->name = bytes_to_str(m->name);
		notify_mark(b, PENDING_RENAMED);
	}
	if (!is_seen) {
		/* What it was called is told as gone, if that was to be heard of. */
		notify_mark(b, PENDING_GONE);
		return;
	}
	b->pending &= ~(unsigned)PENDING_GONE;
	if (b->events != events && what == STORE_CHANGE_ACL)
		notify_mark(b, PENDING_ACCESS);
	b->events = events;
}

void notify_check_rights(struct notify_mailbox *b, struct store_view *v)
{
	const struct mail_user *u = &b->notify->session->user;
	struct mailbox m;

	if ((b->pending & PENDING_GONE) == 0 && store_view_mailbox_by_id(v, b->id, &m, NULL) == STORE_OK &&
	    mail_rights_can_lapse(u, m.name, m.acl) && (!b->knew_groups || mail_knows_groups(u)))
		look_at(b->notify, v, &m, STORE_CHANGE_ACL);
}

void notify_reconsider(struct notify *n, struct store_view *v)
{
	MAP_EACH (entry, &n->mailboxes) {
		struct notify_mailbox *b = entry.value;
		unsigned wanted = notify_events_of(n, bytes_of(b->name));
		struct mailbox m;

		if (wanted == 0)
			notify_drop_box(b);
		else if (store_view_mailbox_by_id(v, b->id, &m, NULL) == STORE_OK)
			b->events = allowed(rights_of(n, &m), wanted);
	}
	notify_collect(n, v);
}

static void list_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct notify *n = LIST_OBJECT(w, struct notify, list_watcher);
	struct notify_mailbox *b = map_get_u64(&n->mailboxes, mailbox);
	struct store_view *v;
	struct mailbox m;

	if ((what & STORE_CHANGE_DELETED) != 0) {
		if (b != NULL)
			notify_mark(b, PENDING_GONE);
		return;
	}
	v = mail_view(&n->session->user, NULL);
	if (v != NULL && store_view_mailbox_by_id(v, mailbox, &m, NULL) == STORE_OK)
		look_at(n, v, &m, what);
	store_view_close(&v);
}

static void subscriptions_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct notify *n = LIST_OBJECT(w, struct notify, subscription_watcher);

	(void)mailbox;
	(void)what;
	n->subscriptions_changed = true;
	session_wake(n->session);
}

static void server_changed(struct watcher *w, mailbox_id_t mailbox, uint32_t what)
{
	struct notify *n = LIST_OBJECT(w, struct notify, server_watcher);

	(void)mailbox;
	(void)what;
	n->server_changed = true;
	session_wake(n->session);
}

void notify_read_subscriptions(struct notify *n, struct store_view *v,
                               void (*fn)(struct notify *n, struct bytes internal, bool is_on))
{
	struct map now = { 0 };
	struct map_iter at = { 0 };
	struct view_subscriptions it;
	struct bytes name;
	void *value;

	store_view_subscriptions(v, bytes_of(n->session->identity.user), &it);
	while (view_subscriptions_next(&it, &name)) {
		if (!mail_is_mail_name(v, name))
			continue;
		if (now.n < n->session->backend->limits->max_notify_mailboxes)
			(void)map_put(&now, name, n);
		else
			n->is_over = true;
	}
	view_subscriptions_end(&it);
	while (fn != NULL && map_next(&now, &at, &name, &value)) {
		if (map_get(&n->subscribed, name) == NULL)
			fn(n, name, true);
	}
	at = (struct map_iter){ 0 };
	while (fn != NULL && map_next(&n->subscribed, &at, &name, &value)) {
		if (map_get(&now, name) == NULL)
			fn(n, name, false);
	}
	map_fini(&n->subscribed);
	n->subscribed = now;
}

struct collecting {
	struct notify *n;
	struct store_view *v;
	const struct grants_scope *scope;
	const struct mailbox_filter *filter;
};

static void collect_name(const struct collecting *c, struct bytes internal)
{
	struct mailbox m;

	if (store_view_mailbox(c->v, internal, &m, NULL) == STORE_OK)
		look_at(c->n, c->v, &m, 0);
}

static void collect_prefix(void *arg, struct bytes prefix)
{
	const struct collecting *c = arg;
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;

	if (c->filter->kind == FILTER_MAILBOXES) {
		collect_name(c, prefix);
		return;
	}
	store_view_names(c->v, prefix, &it);
	it.scope = c->scope;
	while (!c->n->is_over && view_names_next(&it, &name, &id)) {
		if (mailbox_filter_has(c->filter, &c->n->session->user.names, name))
			collect_name(c, name);
	}
	view_names_end(&it);
}

void notify_collect(struct notify *n, struct store_view *v)
{
	struct arena a = { 0 };
	struct collecting c = { n, v, store_view_scope(v, &n->session->user.names, &a), NULL };
	struct map_iter at = { 0 };
	struct bytes name;
	void *value;

	for (size_t i = 0; i < n->united.count; i++) {
		c.filter = &n->united.at[i];
		mailbox_filter_each_prefix(c.filter, &n->session->user.names, collect_prefix, &c);
	}
	arena_fini(&a);
	while (!n->is_over && map_next(&n->subscribed, &at, &name, &value)) {
		if (notify_events_of(n, name) != 0)
			collect_name(&c, name);
	}
}

void notify_silence(struct notify *n)
{
	struct shard *shard = n->session->client.shard;

	watcher_set(shard, &n->list_watcher, 0);
	watcher_set(shard, &n->subscription_watcher, 0);
	watcher_set(shard, &n->server_watcher, 0);
	MAP_EACH (entry, &n->mailboxes)
		notify_drop_box(entry.value);
	map_fini(&n->mailboxes);
	map_fini(&n->subscribed);
	notify_entries_fini(&n->server_entries);
	buffer_fini(&n->subscription_names);
	free(n->first);
	n->first = NULL;
	n->first_count = n->cmd.group_count = n->united.count = 0;
	n->selected = NULL;
	fetch_news_free(&n->waiting);
	n->is_over = n->subscriptions_changed = n->server_changed = false;
}

void notify_free(struct notify **np)
{
	struct notify *n = *np;

	*np = NULL;
	if (n == NULL)
		return;
	notify_silence(n);
	arena_fini(&n->arena);
	free(n);
}

/* Take the groups apart. False: the tagged answer is set. */
static bool take_groups(struct notify *n, struct command *cmd)
{
	for (size_t i = 0; i < n->cmd.group_count; i++) {
		struct notify_group *g = &n->cmd.groups[i];

		if ((g->events & NOTIFY_UNKNOWN) != 0) {
			(void)answer_no(cmd, "BADEVENT (" NOTIFY_SUPPORTED ")", "there is no such event here");
			return false;
		}
		n->events |= g->events;
		if (g->filter.kind == FILTER_SELECTED || g->filter.kind == FILTER_SELECTED_DELAYED)
			n->selected = g;
		n->is_subscribed_known = n->is_subscribed_known || g->filter.kind == FILTER_SUBSCRIBED;
		mailbox_filter_resolve(&g->filter, &n->session->user.names, &n->arena);
	}
	mailbox_filter_unite(&n->cmd, &n->session->user.names, &n->arena, &n->united);
	n->is_subscribed_known = n->is_subscribed_known || (n->events & NOTIFY_SUBSCRIPTION_CHANGE) != 0;
	return true;
}

/* Watchers come first, then one view: what is not in it is heard of. */
static bool begin(struct notify *n, struct command *cmd)
{
	struct session *s = n->session;
	struct shard *shard = s->client.shard;
	struct store_view *v;

	n->list_watcher.changed = list_changed;
	n->subscription_watcher.changed = subscriptions_changed;
	n->server_watcher.changed = server_changed;
	if (n->cmd.group_count > (size_t)(n->selected != NULL))
		watcher_set(shard, &n->list_watcher, WATCH_LIST);
	if (n->is_subscribed_known)
		watcher_set(shard, &n->subscription_watcher, store_change_of_user(bytes_of(s->identity.user)));
	if ((n->events & NOTIFY_SERVER_METADATA) != 0)
		watcher_set(shard, &n->server_watcher, STORE_CHANGE_OF_SERVER);
	if ((v = session_view(s, cmd)) == NULL)
		return false;
	if (n->is_subscribed_known)
		notify_read_subscriptions(n, v, NULL);
	notify_collect(n, v);
	if ((n->events & NOTIFY_SERVER_METADATA) != 0)
		notify_read_entries(s, v, 0, &n->server_entries, NULL);
	store_view_close(&v);
	if (!n->is_over)
		return true;
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	(void)answer_no(cmd, "NOTIFICATIONOVERFLOW", "too many mailboxes");
	return false;
}

struct notify *notify_new(struct session *s, struct command *cmd)
{
	struct notify *n = must_calloc(1, sizeof(*n));
	struct fault why;

	n->session = s;
	list_init(&n->pending);
	n->fetched_uid = UINT32_MAX - 1; /* until notify_selected_anew() */
	if (imap_command_parse(arena_copy(&n->arena, cmd->bytes), &s->backend->limits->command, &n->arena, &n->cmd,
	                       &why) != IMAP_PARSE_OK ||
	    !take_groups(n, cmd) || (n->cmd.is_notify_set && !begin(n, cmd))) {
		if (!cmd->has_answer)
			(void)answer_fault(s, cmd, &why);
		notify_free(&n);
		return NULL;
	}
	n->first = must_realloc(NULL, n->mailboxes.n + 1, sizeof(struct notify_mailbox *));
	MAP_EACH (entry, &n->mailboxes)
		n->first[n->first_count++] = entry.value;
	return n;
}

/* The selected mailbox. */

unsigned notify_selected(const struct session *s)
{
	if (s->notify == NULL)
		return NOTIFY_BOTH | NOTIFY_FLAG_CHANGE |
		       (s->selected != NULL && s->selected->hears_annotations ? NOTIFY_ANNOTATION_CHANGE : 0u);
	return s->notify->selected == NULL ? 0 : s->notify->selected->events;
}

bool notify_delays_expunge(const struct session *s)
{
	return s->notify != NULL && s->notify->selected != NULL &&
	       s->notify->selected->filter.kind == FILTER_SELECTED_DELAYED;
}

void notify_selected_anew(struct session *s)
{
	if (s->notify == NULL)
		return;
	fetch_news_free(&s->notify->waiting);
	s->notify->fetched_uid = s->selected != NULL ? s->selected->last_uid : 0;
	s->notify->own_count = 0;
}

static bool is_own(const struct notify *n, uint32_t uid)
{
	for (size_t i = 0; i < n->own_count; i++) {
		if (n->own[i].first <= uid && uid <= n->own[i].last)
			return true;
	}
	return false;
}

bool notify_is_reading(const struct session *s)
{
	return s->notify != NULL && fetch_news_is_pending(s->notify->waiting);
}

bool notify_fetch_new(struct session *s, struct store_view *v, const struct mailbox *m, uint64_t until_ns)
{
	struct notify *n = s->notify;
	const struct notify_group *g = n == NULL ? NULL : n->selected;
	struct message_reader reader = { .view = v, .mailbox = m->id };
	struct message msg;
	size_t i;

	if (g == NULL || g->item_count == 0)
		return true;
	i = selected_position(s->selected, n->fetched_uid + 1);
	for (size_t done = 0; i < s->selected->count && selected_has_time(done, until_ns) && !session_is_full(s);
	     i++, done++) {
		uint32_t uid = s->selected->uids[i];

		if (!is_own(n, uid) && message_reader_get(&reader, uid, &msg) &&
		    !fetch_news_send(s, &n->waiting, v, m, (uint32_t)i + 1, &msg, g->items, g->item_count))
			break;
		n->fetched_uid = uid;
	}
	message_reader_end(&reader);
	if (i < s->selected->count)
		return notify_is_reading(s);
	fetch_news_free(&n->waiting);
	n->own_count = 0;
	return true;
}

/* What this session does itself. */

static void note_own(struct notify *n, struct uid_range range)
{
	/* Where there are too many the oldest may be told after all. */
	if (n->own_count == sizeof(n->own) / sizeof(n->own[0]))
		memmove(n->own, n->own + 1, --n->own_count * sizeof(n->own[0]));
	n->own[n->own_count++] = range;
}

/* A change of mailbox ID by COUNT modseqs up to MODSEQ is this session's: where the client knows all before it, it
 * knows all. */
static void know(struct notify *n, mailbox_id_t id, modseq_t modseq, size_t count)
{
	struct notify_mailbox *b = map_get_u64(&n->mailboxes, id);
	struct store_view *v;
	struct mailbox m;

	if (b == NULL || count == 0 || b->modseq + count != modseq)
		return;
	v = mail_view(&n->session->user, NULL);
	if (v != NULL && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && m.highestmodseq == modseq) {
		b->exists = m.exists;
		b->uidnext = m.uidnext;
		b->unseen = m.unseen;
		b->modseq = modseq;
	}
	store_view_close(&v);
}

void notify_committed(struct session *s, const struct submission *sub)
{
	struct notify *n = s->notify;
	const struct intent *in = &sub->intent;
	const struct intent_answer *a = &sub->request.answer;

	if (n == NULL || a->result != STORE_OK)
		return;
	if (in->op == INTENT_APPEND) {
		for (size_t i = 0; i < in->append.target_count; i++) {
			const struct append_target *t = &in->append.targets[i];

			if (t->result != STORE_OK)
				continue;
			if (s->selected != NULL && t->mailbox_id == s->selected->id)
				note_own(n, (struct uid_range){ t->uid, t->uid });
			know(n, t->mailbox_id, t->modseq, 1);
		}
	} else if (in->op == INTENT_COPY || in->op == INTENT_MOVE || in->op == INTENT_PLACE) {
		for (size_t i = 0; s->selected != NULL && a->mailbox == s->selected->id && i < a->new_uid_count; i++)
			note_own(n, a->new_uids[i]);
		know(n, a->mailbox, a->modseq, 1);
	}
}

/* Whether INTERNAL is, or is below, what the command names. */
static bool is_named(struct session *s, struct bytes external, struct bytes internal)
{
	struct buffer named = { 0 };
	bool is = external.n > 0 && names_to_internal(&s->user.names, external, &named, NULL) &&
	          names_is_in_tree(internal, buffer_bytes(&named));

	buffer_fini(&named);
	return is;
}

void notify_forget(struct session *s, const struct command *cmd)
{
	struct notify *n = s->notify;
	const struct imap_command *c = &cmd->c;
	struct store_view *v;

	if (n == NULL || cmd->status != ANSWER_OK)
		return;
	switch (c->verb) {
	case IMAP_CREATE:
	case IMAP_DELETE:
	case IMAP_RENAME:
	case IMAP_SETACL:
	case IMAP_DELETEACL:
		LIST_EACH(l, &n->pending)
		{
			struct notify_mailbox *b = LIST_OBJECT(l, struct notify_mailbox, in_pending);
			struct bytes name = bytes_of(b->name);

			if (!is_named(s, c->mailbox, name) && !is_named(s, c->target, name))
				continue;
			if ((b->pending & PENDING_GONE) != 0) {
				notify_drop_box(b);
				continue;
			}
			b->pending &= (unsigned)(PENDING_CHANGED | PENDING_ACCESS);
			free(b->old_name);
			b->old_name = NULL;
		}
		break;
	case IMAP_SUBSCRIBE:
	case IMAP_UNSUBSCRIBE:
		if (!n->is_subscribed_known || (v = mail_view(&s->user, NULL)) == NULL)
			break;
		notify_read_subscriptions(n, v, NULL);
		notify_reconsider(n, v);
		store_view_close(&v);
		break;
	default:
		break;
	}
}
