/* store_view.c - reading, for sessions: a snapshot of the index and the mapped journal. */
#include "store_view.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_flags.h"
#include "index.h"
#include "index_attribute.h"
#include "index_operation.h"
#include "index_quota.h"
#include "index_seen.h"
#include "index_term.h"
#include "names.h"
#include "store_view_private.h"
#include "view_quotas.h"

struct store_view *store_view_open(struct store *s, struct fault *why)
{
	struct store_view *v = must_calloc(1, sizeof(*v));

	v->store = s;
	if (store_enter_reader(s, &v->pin, why) && (v->txn = kv_read(s->kv, why)) == NULL)
		store_leave_reader(s, &v->pin);
	if (v->txn == NULL) {
		free(v);
		return NULL;
	}
	message_lookup_init(&v->lookup, s, v->txn);
	(void)index_meta(v->txn, "applied", &v->lsn);
	return v;
}

void store_view_close(struct store_view **v)
{
	if (*v == NULL)
		return;
	store_view_close(&(*v)->next);
	message_lookup_fini(&(*v)->lookup);
	seen_close(&(*v)->reader);
	kv_end(&(*v)->txn);
	store_leave_reader((*v)->store, &(*v)->pin);
	free(*v);
	*v = NULL;
}

struct kv_txn *store_view_txn(const struct store_view *v)
{
	return v->txn;
}

lsn_t store_view_lsn(const struct store_view *v)
{
	return v->lsn;
}

uint64_t store_view_epoch(const struct store_view *v)
{
	struct store_term term;

	return index_term(v->txn, &term) == KV_OK ? term.epoch : 0;
}

enum store_result view_result(struct store_view *v, enum kv_result r, struct fault *why)
{
	if (r == KV_OK || r == KV_NOT_FOUND)
		return r == KV_OK ? STORE_OK : STORE_NO_MAILBOX;
	(void)fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", v->store->dir);
	return STORE_FAILED;
}

void store_view_as(struct store_view *v, const struct names *names)
{
	for (; v != NULL; v = v->next) {
		seen_close(&v->reader);
		v->reader = (struct seen_reader){ .mailbox = 0 };
		v->names = names;
	}
}

/* Few mailboxes have readers; in the others this is one look at a table. */
struct seen_reader *store_view_reader(struct store_view *v, mailbox_id_t mailbox)
{
	struct bytes user = BYTES_NONE;
	struct mailbox m;

	v = view_part(v, &mailbox);
	if (v->reader.mailbox == mailbox)
		return &v->reader;
	seen_close(&v->reader);
	if (v->names != NULL && index_has_readers(v->txn, mailbox) && index_mailbox(v->txn, mailbox, &m) == KV_OK &&
	    !names_is_owner(v->names, m.name, v->names->user))
		user = v->names->user;
	if (seen_open(v->txn, mailbox, user, &v->reader) != KV_OK)
		v->reader = (struct seen_reader){ .mailbox = mailbox, .by = SEEN_COMMON }; /* the transaction knows */
	return &v->reader;
}

bool store_view_is_reader(struct store_view *v, struct bytes user)
{
	return index_is_reader(v->txn, user);
}

bool store_view_has_own_seen(struct store_view *v, mailbox_id_t mailbox)
{
	return store_view_reader(v, mailbox)->by != SEEN_COMMON;
}

uint32_t store_view_first_unseen(struct store_view *v, mailbox_id_t mailbox, const uint32_t *uids, size_t count)
{
	struct seen_reader *r = store_view_reader(v, mailbox);

	for (size_t i = 0; i < count; i++) {
		struct message msg = { .uid = uids[i] };

		seen_look(r, &msg);
		if ((msg.flags & IMAP_FLAG_SEEN) == 0)
			return uids[i];
	}
	return 0;
}

static enum kv_result mailbox_of(struct store_view *v, mailbox_id_t id, struct mailbox *m_r)
{
	enum kv_result r = index_mailbox(v->txn, id, m_r);
	const struct seen_reader *reader = r == KV_OK && v->names != NULL ? store_view_reader(v, id) : NULL;

	if (reader != NULL && reader->by != SEEN_COMMON)
		m_r->unseen = m_r->exists - reader->seen;
	if (r == KV_OK)
		m_r->id = tagged(v->number, m_r->id);
	return r;
}

enum store_result store_view_mailbox(struct store_view *v, struct bytes name, struct mailbox *m_r, struct fault *why)
{
	mailbox_id_t id;
	enum kv_result r = names_is_moving(name) ? KV_NOT_FOUND : index_name(v->txn, name, &id);

	if (r == KV_NOT_FOUND && v->next != NULL)
		return store_view_mailbox(v->next, name, m_r, why);
	return view_result(v, r == KV_OK ? mailbox_of(v, id, m_r) : r, why);
}

void mailbox_object_id(const struct mailbox *m, struct bytes server, struct buffer *to)
{
	if (m->object_id.n > 0) {
		buffer_add(to, m->object_id);
		return;
	}
	/* Its number alone would be given again after a restore. */
	buffer_addf(to, "M%llu-%u-", (unsigned long long)untagged(m->id), m->uidvalidity);
	for (size_t i = 0; i < server.n && i < 200; i++)
		buffer_add_u8(to, ascii_is_alnum(server.p[i]) || server.p[i] == '-' ? server.p[i] : '_');
}

enum store_result store_view_mailbox_by_id(struct store_view *v, mailbox_id_t id, struct mailbox *m_r,
                                           struct fault *why)
{
	v = view_part(v, &id);
	return view_result(v, mailbox_of(v, id, m_r), why);
}

enum store_result store_view_operation(struct store_view *v, const struct operation_id *id,
                                       enum operation_state *state_r, struct fault *why)
{
	static const unsigned weights[] = { [OPERATION_NEW] = 0,
		                            [OPERATION_STEPPED] = 1,
		                            [OPERATION_DONE] = 2,
		                            [OPERATION_OTHER] = 3,
		                            [OPERATION_PASSED] = 4 };

	for (*state_r = OPERATION_NEW; v != NULL; v = v->next) {
		enum operation_state here;
		struct bytes ignored;
		enum kv_result r = index_operation(v->txn, id, &here, &ignored);

		if (r != KV_OK)
			return view_result(v, r, why);
		if (weights[here] > weights[*state_r])
			*state_r = here;
	}
	return STORE_OK;
}

enum store_result store_view_quota(struct store_view *v, struct bytes root, struct quota *q_r, struct fault *why)
{
	const enum store_result r = store_view_quota_of(v, root, q_r, why);

	return r == STORE_OK && q_r->root.n != root.n ? STORE_NO_MAILBOX : r;
}

static struct index_set indexes_of_view(const struct store_view *v, struct kv_txn *txns[PARTITIONS_MAX])
{
	struct index_set set = { txns, 0 };

	for (; v != NULL; v = v->next)
		txns[set.count++] = v->txn;
	return set;
}

enum store_result store_view_quota_of(struct store_view *v, struct bytes mailbox, struct quota *q_r, struct fault *why)
{
	struct kv_txn *txns[PARTITIONS_MAX];
	const struct index_set set = indexes_of_view(v, txns);

	return view_result(v, index_quota_in_use(&set, mailbox, q_r), why);
}

enum store_result store_view_annotation_quota(struct store_view *v, struct quota *q, struct fault *why)
{
	struct kv_txn *txns[PARTITIONS_MAX];
	const struct index_set set = indexes_of_view(v, txns);

	return view_result(v, index_annotation_quota(&set, q), why);
}

enum store_result store_view_complete_quota(struct store_view *v, struct bytes root, struct quota *q_r,
                                            struct fault *why)
{
	const enum store_result r = store_view_quota(v, root, q_r, why);

	return r == STORE_OK ? store_view_annotation_quota(v, q_r, why) : r;
}

bool store_view_next_quota_root(struct store_view *v, struct bytes from, struct bytes *root_r)
{
	for (*root_r = BYTES_NONE; v != NULL; v = v->next) {
		struct bytes root;
		const enum kv_result r = index_quota_root_from(v->txn, from, &root);

		if (r == KV_FAILED)
			return false;
		if (r == KV_OK && (root_r->n == 0 || bytes_compare(root, *root_r) < 0))
			*root_r = root;
	}
	return true;
}

void store_view_messages(struct store_view *v, mailbox_id_t mailbox, uint32_t from, struct view_messages *it_r)
{
	v = view_part(v, &mailbox);
	it_r->view = v;
	it_r->mailbox = mailbox;
	it_r->result = STORE_OK;
	index_scan_messages(v->txn, mailbox, from, &it_r->scan);
}

bool view_messages_next(struct view_messages *it, struct message *m_r)
{
	const bool has = index_next_message(&it->scan, m_r);

	if (it->scan.is_damaged)
		it->result = STORE_FAILED;
	if (!has || it->scan.is_damaged)
		return false;
	m_r->body = tagged(it->view->number, m_r->body);
	m_r->mailbox = tagged(it->view->number, it->mailbox);
	if (it->view->names != NULL)
		seen_look(store_view_reader(it->view, it->mailbox), m_r);
	return true;
}

void view_messages_end(struct view_messages *it)
{
	index_scan_close(&it->scan);
}

enum store_result store_view_message(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct message *m_r,
                                     struct fault *why)
{
	enum kv_result r;

	v = view_part(v, &mailbox);
	r = index_message(v->txn, mailbox, uid, m_r);
	m_r->mailbox = tagged(v->number, mailbox);
	if (r == KV_OK)
		m_r->body = tagged(v->number, m_r->body);
	if (r == KV_OK && v->names != NULL)
		seen_look(store_view_reader(v, mailbox), m_r);
	return view_result(v, r, why);
}

enum store_result store_view_deleted(struct store_view *v, const struct mailbox *m, size_t most, struct view_deleted *d,
                                     struct fault *why)
{
	struct view_messages it;
	struct message msg;
	bool has = true;

	store_view_messages(v, m->id, d->uid, &it);
	for (size_t i = 0; i < most && d->count < m->deleted && (has = view_messages_next(&it, &msg)); i++) {
		d->uid = msg.uid + 1;
		if ((msg.flags & IMAP_FLAG_DELETED) == 0)
			continue;
		d->bytes += msg.size;
		d->count++;
	}
	if (!has || d->count >= m->deleted)
		d->uid = 0;
	view_messages_end(&it);
	return view_result(v, it.result == STORE_OK ? KV_OK : KV_FAILED, why);
}

lsn_t store_view_next_body(struct store_view *v, lsn_t after)
{
	return index_first_body(v->txn, after + 1);
}

uint64_t store_view_renewed(struct store_view *v)
{
	uint64_t progress;

	return index_meta(v->txn, "renewed", &progress) == KV_OK ? progress : 0;
}

void store_view_subscriptions(struct store_view *v, struct bytes user, struct view_subscriptions *it_r)
{
	store_view_subscriptions_from(v, user, BYTES_NONE, it_r);
}

void store_view_subscriptions_from(struct store_view *v, struct bytes user, struct bytes from,
                                   struct view_subscriptions *it_r)
{
	v = view_numbered(v, store_view_home(v, user));
	it_r->result = STORE_OK;
	index_scan_subscriptions(v->txn, bytes_sub(user, 0, MAILBOX_NAME_MAX), bytes_sub(from, 0, MAILBOX_NAME_MAX),
	                         &it_r->scan);
}

bool view_subscriptions_next(struct view_subscriptions *it, struct bytes *name_r)
{
	struct bytes user;

	return index_next_subscription(&it->scan, &user, name_r);
}

void view_subscriptions_end(struct view_subscriptions *it)
{
	index_scan_close(&it->scan);
}

bool store_view_is_subscribed(struct store_view *v, struct bytes user, struct bytes name)
{
	return index_subscription(view_numbered(v, store_view_home(v, user))->txn, user, name) == KV_OK;
}

void store_view_attributes(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                           struct view_attributes *it_r)
{
	v = view_part(v, &mailbox);
	it_r->view = v;
	it_r->result = STORE_OK;
	index_scan_user_attributes(v->txn, mailbox, &(struct attribute){ .uid = uid, .user = user }, &it_r->scan);
}

bool view_attributes_next(struct view_attributes *it, struct attribute *of_r)
{
	return index_next_attribute(&it->scan, of_r) && !it->scan.is_damaged;
}

void view_attributes_end(struct view_attributes *it)
{
	index_scan_close(&it->scan);
	it->result = kv_has_failed(it->view->txn) ? STORE_FAILED : STORE_OK;
}

enum store_result store_view_attribute(struct store_view *v, mailbox_id_t mailbox, const struct attribute *of,
                                       struct bytes *value_r, struct fault *why)
{
	v = view_part(v, &mailbox);
	return view_result(v, index_attribute(v->txn, mailbox, of, value_r), why);
}

struct bytes store_view_value(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                              struct bytes name)
{
	const struct attribute of = { .uid = uid, .user = user, .name = name };
	struct bytes value;

	return store_view_attribute(v, mailbox, &of, &value, NULL) == STORE_OK ? value : BYTES_NONE;
}

bool view_everyone_subscription(struct view_everyone *it, struct bytes *user_r, struct bytes *name_r)
{
	if (!it->is_started)
		index_scan_all_subscriptions(it->view->txn, &it->scan);
	it->is_started = true;
	return index_next_subscription(&it->scan, user_r, name_r);
}

bool view_everyone_attribute(struct view_everyone *it, mailbox_id_t *mailbox_r, struct attribute *of_r)
{
	if (!it->is_started)
		index_scan_all_attributes(it->view->txn, &it->scan);
	it->is_started = true;
	if (!index_next_attribute(&it->scan, of_r) || it->scan.is_damaged)
		return false;
	*mailbox_r = index_scanned_mailbox(&it->scan);
	return true;
}

void view_everyone_end(struct view_everyone *it)
{
	index_scan_close(&it->scan);
	it->result = kv_has_failed(it->view->txn) ? STORE_FAILED : STORE_OK;
}
