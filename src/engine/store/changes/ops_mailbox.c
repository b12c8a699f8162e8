/* ops_mailbox.c - intents about mailboxes as such: checked against the turn's transaction, made into entries. */
#include "ops_mailbox.h"

#include <string.h>
#include <sys/random.h>

#include "calendar_job.h"
#include "clock.h"
#include "dav_records.h"
#include "hidden_names.h"
#include "imap_flags.h"
#include "import.h"
#include "index.h"
#include "index_quota.h"
#include "intent_row.h"
#include "log.h"
#include "names.h"
#include "ops_attribute.h"
#include "ops_keywords.h"
#include "ops_limit.h"
#include "ops_message.h"
#include "ops_quota.h"
#include "ops_seen.h"
#include "ops_subscribe.h"
#include "store_level.h"
#include "store_room.h"
#include "store_term.h"

enum store_result result_of_kv(enum kv_result r)
{
	return r == KV_OK          ? STORE_OK
	       : r == KV_NOT_FOUND ? STORE_NO_MAILBOX
	       : r == KV_FULL      ? STORE_NO_SPACE
	                           : STORE_FAILED;
}

enum store_result find_mailbox(struct store_turn *turn, struct bytes name, struct mailbox *m_r)
{
	mailbox_id_t id;
	enum kv_result r = index_name(turn->txn, name, &id);

	if (r == KV_OK)
		r = index_mailbox(turn->txn, id, m_r);
	return result_of_kv(r);
}

bool can_be_stored_name(struct bytes name)
{
	return name.n > 0 && name.n <= MAILBOX_NAME_MAX && bytes_find(name, '\0') == name.n;
}

static bool is_good_acl(struct bytes acl)
{
	return acl.n <= MAILBOX_ACL_MAX && bytes_find(acl, '\0') == acl.n;
}

/* Of a partition from a backup: so much is left out for mailboxes that were made after it. */
#define UIDVALIDITY_AHEAD (1u << 24)
/* See choose_restored_uidvalidity(). */
#define UIDVALIDITY_SPREAD (1u << 20)
#define MAX_COUNTED_TERMS 16
#define UIDVALIDITY_BEFORE_2004 (1u << 30)
/* UIDVALIDITYs follow the clock, and another master's may have been so many seconds ahead of ours. */
#define CLOCKS_APART 3600

/* The counter only grows, and follows the clock where that is ahead. */
static enum store_result first_unused_uidvalidity(struct store_turn *turn, uint64_t *first_r)
{
	uint64_t last, now = (uint64_t)clock_wall_s();
	enum kv_result r = index_meta(turn->txn, "uidvalidity", &last);

	if (r != KV_OK)
		return result_of_kv(r);
	*first_r = now > last && now < UIDVALIDITY_LAST ? now : last + 1;
	return STORE_OK;
}

/* A UIDVALIDITY that no mailbox of this server ever had, with AHEAD values left out before it. */
static enum store_result next_uidvalidity(struct store_turn *turn, uint64_t ahead, uint32_t *v_r)
{
	uint64_t last = 0;
	const enum store_result result = first_unused_uidvalidity(turn, &last);

	if (result != STORE_OK)
		return result;
	last += ahead;
	if (last >= UINT32_MAX - 1)
		return limit_reached(turn, "the server has used all UIDVALIDITY values", NULL, UINT32_MAX - 1);
	*v_r = (uint32_t)last;
	return STORE_OK;
}

/* The first value from V on that no other server gives. A name may be used again on another server, or be given to a
 * mailbox from there, and clients must see that it is another mailbox. */
static uint32_t round_to_slot(const struct intent *in, uint32_t v)
{
	const uint32_t count = in->slot_count;

	if (count == 0 || v >= UINT32_MAX - 1 - count)
		return v;
	return v + (in->slot + count - v % count) % count;
}

/* A master turns a mailbox with a type into a mail folder if it is empty and lacks IMPORT_LAST_UID, or if the first
 * message above that UID looks like mail (imported_type.c). An outbox holds received mail, so no UID is above its own.
 */
static struct entry_given collection_mark(struct bytes name, struct arena *a)
{
	const uint32_t uid = bytes_ends(name, BYTES_LIT(CALENDAR_OUTBOX_SUFFIX)) ? IMPORT_UID_MAX : 0;

	return (struct entry_given){ .user = BYTES_LIT(IMPORT_USER),
		                     .name = BYTES_LIT(IMPORT_LAST_UID),
		                     .value = bytes_of(arena_printf(a, "%u", uid)) };
}

/* FROM, not 0: a mailbox whose own attributes it has from the beginning. */
static enum store_result make_mailbox(struct store_turn *turn, const struct intent_create *in, mailbox_id_t from,
                                      struct arena *a, struct intent_answer *out)
{
	static const uint64_t one[QUOTA_RESOURCES] = { [QUOTA_MAILBOX] = 1 };
	const bool is_hidden = hidden_is_mailbox(in->name, in->acl);
	struct entry e = {
		.type = ENTRY_CREATE, .create.name = in->name, .create.acl = in->acl, .create.partition = in->partition
	};
	struct entry limits = { .type = ENTRY_QUOTA, .quota.root = in->name };
	struct mailbox m;
	struct quota ignored;
	enum store_result result;
	uint64_t last;

	if (!can_be_stored_name(in->name) || !is_good_acl(in->acl) || in->partition.n > 255)
		return STORE_BAD;
	result = find_mailbox(turn, in->name, &m);
	if (result != STORE_NO_MAILBOX)
		return result == STORE_OK ? STORE_EXISTS : result;
	result = is_hidden || turn->intent->ignores_quota ? STORE_OK : check_quota(turn, in->name, one);
	if (result == STORE_OK && !is_hidden && !names_is_user_root(in->name))
		result = limit_check(turn, USAGE_FOLDERS, index_usage_owner(in->name), 1);
	if (result == STORE_OK)
		result = attributes_check(turn, 0, &in->attributes, a, out);
	if (result == STORE_OK)
		result = attributes_check_size(turn, &in->attributes);
	if (result == STORE_OK)
		result = next_uidvalidity(turn, 0, &e.create.uidvalidity);
	if (e.create.uidvalidity <= in->uidvalidity_above && in->uidvalidity_above < UINT32_MAX - 1)
		e.create.uidvalidity = in->uidvalidity_above + 1;
	e.create.uidvalidity = round_to_slot(turn->intent, e.create.uidvalidity);
	if (result == STORE_OK)
		result = result_of_kv(index_meta(turn->txn, "mailbox", &last));
	if (result != STORE_OK)
		return result;
	e.mailbox = last + 1;
	out->mailbox = e.mailbox;
	out->uidvalidity = e.create.uidvalidity;
	if (in->attributes.count > 0 || dav_holds_resources(in->acl)) {
		e.given = arena_array(a, in->attributes.count + 1, sizeof(*e.given));
		attributes_add_new(&e, 0, &in->attributes);
		if (dav_holds_resources(in->acl)) {
			e.given[e.given_count++] = collection_mark(in->name, a);
			if (!turn->intent->ignores_quota)
				result = limit_check_given(turn, BYTES_NONE, in->name, &e);
		}
	} else if (from != 0) {
		result = attributes_gather_own(turn, from, a, &e);
		if (result == STORE_OK)
			result = limit_check_given(turn, BYTES_NONE, in->name, &e);
	}
	if (result == STORE_OK)
		result = subscriptions_prepare_create(turn, in);
	if (result == STORE_OK)
		result = turn_entry(turn, &e);
	/* Made, but without its limits: only a turn that is dropped undoes that. */
	if (result == STORE_OK && in->limits != NULL && index_quota(turn->txn, in->name, &ignored) != KV_OK) {
		limits.quota.limits = *in->limits;
		result = turn_entry(turn, &limits) == STORE_OK ? STORE_OK : STORE_FAILED;
	}
	return result;
}

static enum store_result run_create(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	return make_mailbox(turn, &intent->create, 0, a, out);
}

static enum store_result run_delete(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	const struct intent_delete *in = &intent->delete;
	struct entry e = { .type = ENTRY_DELETE };
	struct mailbox m;
	enum store_result result = find_mailbox(turn, in->name, &m);

	if (result != STORE_OK)
		return result;
	if (in->must_be_unused && m.uidnext > 1)
		return STORE_CONFLICT;
	e.mailbox = out->mailbox = m.id;
	if (index_most_at_once(turn->store, m.exists) < m.exists) {
		struct intent all = { .op = INTENT_EXPUNGE, .expunge = { .mailbox = m.id, .is_all = true } };

		/* Its messages first, some at a time. */
		result = intent_run(turn, &all, a, out);
		out->is_partial = true;
		return result;
	}
	return turn_entry(turn, &e);
}

/* Whether NAME is taken after the pairs before AT are done: by a mailbox that is not itself renamed before. */
static enum store_result check_free(struct store_turn *turn, const struct intent_rename *in, size_t at)
{
	struct mailbox m;
	enum store_result result = find_mailbox(turn, in->pairs[at].to, &m);

	for (size_t i = 0; i < at; i++) {
		if (bytes_equal(in->pairs[i].to, in->pairs[at].to))
			return STORE_EXISTS;
		if (bytes_equal(in->pairs[i].from, in->pairs[at].to))
			return STORE_OK;
	}
	return result == STORE_NO_MAILBOX ? STORE_OK : result == STORE_OK ? STORE_EXISTS : result;
}

/* Bytes of journal: for the rename and the head of the other entry, and for each message in that. */
#define UNDELETION_COST (1u << 20)
#define FLAG_CHANGE_COST 64

static bool add_deleted_uid(void *uids, const struct message *m)
{
	if ((m->flags & IMAP_FLAG_DELETED) != 0)
		uid_list_add(uids, m->uid);
	return true;
}

/* Waiting mail must not be sent after an undeletion. The outbox withholds what is flagged, as after a salvage. The
 * flags come before the rename and are harmless without it. */
static enum store_result flag_undeleted_submissions(struct store_turn *turn, const struct rename_pair *pair,
                                                    struct arena *a)
{
	const struct uid_range all = { 1, UINT32_MAX };
	struct intent flag = {
		.op = INTENT_STORE,
		.store = { .uids = &all, .uid_count = 1, .how = INTENT_FLAGS_ADD, .flags = IMAP_FLAG_FLAGGED }
	};
	struct uid_list jobs = { .a = a };
	const struct intent *operation = turn->operation;
	struct intent_answer ignored = { 0 };
	enum store_result result;
	struct mailbox m;

	if (!names_is_deleted(pair->from, NULL, NULL) || names_is_stale(pair->from, NULL) ||
	    names_is_deleted(pair->to, NULL, NULL))
		return STORE_OK;
	result = find_mailbox(turn, pair->from, &m);
	if (result != STORE_OK || m.exists == 0)
		return result;
	if (mailbox_type_of(m.acl) == MAILBOX_CALENDAR && m.deleted > 0) {
		if (!index_each(turn->txn, m.id, NULL, 0, true, add_deleted_uid, &jobs))
			return STORE_FAILED;
		flag.store.uids = jobs.at;
		flag.store.uid_count = jobs.count;
	} else if (mailbox_type_of(m.acl) != HIDDEN_SUBMISSIONS) {
		return STORE_OK;
	}
	result = turn_reserve(turn, UNDELETION_COST + FLAG_CHANGE_COST * (uint64_t)m.exists);
	if (result != STORE_OK)
		return result;
	flag.store.mailbox = m.id;
	turn->operation = NULL; /* only the rename completes it */
	result = intent_run(turn, &flag, a, &ignored);
	turn->operation = operation;
	return result;
}

static enum store_result run_rename(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	const struct intent_rename *in = &intent->rename;
	struct entry e = { .type = ENTRY_RENAME, .count = in->count };
	enum store_result result;

	e.rename.mailboxes = arena_array(a, in->count, sizeof(*e.rename.mailboxes));
	e.rename.names = arena_array(a, in->count, sizeof(*e.rename.names));
	for (size_t i = 0; i < in->count; i++) {
		struct mailbox m;

		result = can_be_stored_name(in->pairs[i].to) ? find_mailbox(turn, in->pairs[i].from, &m) : STORE_BAD;

		out->at = i;
		if (result == STORE_OK)
			result = check_free(turn, in, i);
		if (result != STORE_OK)
			return result;
		e.rename.mailboxes[i] = m.id;
		e.rename.names[i] = in->pairs[i].to;
		out->mailbox = i == 0 ? m.id : out->mailbox;
	}
	if (in->count == 0)
		return STORE_OK;
	result = intent->ignores_quota ? STORE_OK : check_quota_of_rename(turn, in, a);
	if (result == STORE_OK)
		result = limit_check_rename(turn, in);
	for (size_t i = 0; result == STORE_OK && i < in->count; i++)
		result = flag_undeleted_submissions(turn, &in->pairs[i], a);
	if (result == STORE_OK)
		result = subscriptions_prepare_rename(turn, in, a);
	if (result == STORE_OK)
		result = turn_entry(turn, &e);
	return result == STORE_OK ? subscriptions_finish_rename(turn, in) : result;
}

/* One entry has all messages and their attributes: fewer than a COPY takes. */
#define RENAMED_MOST 1500000

static uint64_t rename_inbox_cost(const struct intent_rename_inbox *in, uint64_t messages)
{
	return MAILBOX_NAME_MAX + in->acl.n + (8u << 20) + 37 * (messages < RENAMED_MOST ? messages : RENAMED_MOST);
}

static enum store_result run_rename_inbox(struct store_turn *turn, struct intent *intent, struct arena *a,
                                          struct intent_answer *out)
{
	const struct intent_rename_inbox *in = &intent->rename_inbox;
	const struct intent_create create = {
		.name = in->to, .acl = in->acl, .partition = in->partition, .uidvalidity_above = in->uidvalidity_above
	};
	struct intent_answer moved = { 0 };
	struct mailbox m;
	const struct uid_range all = { 1, UINT32_MAX };
	enum store_result result = find_mailbox(turn, in->from, &m);
	struct intent_copy copy = { .uids = &all, .uid_count = 1, .target = in->to };
	const struct intent *operation = turn->operation;

	if (result != STORE_OK)
		return result;
	copy.mailbox = m.id;
	result = check_quota_of_move(turn, in->from, in->to, m.bytes, m.exists, true);
	/* Nothing may fail once the first entry is made. */
	if (result == STORE_OK && m.exists > RENAMED_MOST)
		result = limit_reached(turn, "the INBOX has too many messages to be renamed", NULL, RENAMED_MOST);
	if (result == STORE_OK)
		result = index_check_room(turn->store, m.exists);
	if (result == STORE_OK)
		result = turn_reserve(turn, rename_inbox_cost(in, m.exists) + keywords_cost_of_mailbox(&m));
	/* It is done once the messages are there. */
	if (m.exists > 0)
		turn->operation = NULL;
	if (result == STORE_OK)
		result = make_mailbox(turn, &create, m.id, a, out);
	if (m.exists > 0)
		turn->operation = operation;
	if (result != STORE_OK)
		return result;
	result = copy_messages(turn, &copy, true, true, a, &moved);
	out->uids = moved.uids;
	out->uid_count = moved.uid_count;
	out->new_uids = moved.new_uids;
	out->new_uid_count = moved.new_uid_count;
	/* Made, but not filled: only a turn that is dropped undoes that. */
	return result == STORE_OK ? STORE_OK : STORE_FAILED;
}

static enum store_result run_set_acl(struct store_turn *turn, struct intent *intent, struct arena *a,
                                     struct intent_answer *out)
{
	const struct intent_set_acl *in = &intent->set_acl;
	struct entry e = { .type = ENTRY_ACL, .acl = in->new_acl };
	struct mailbox m;
	enum store_result result;

	(void)a;
	if (!is_good_acl(in->new_acl))
		return STORE_BAD;
	result = find_mailbox(turn, in->name, &m);
	if (result != STORE_OK)
		return result;
	out->mailbox = e.mailbox = m.id;
	if (!bytes_equal(m.acl, in->old_acl))
		return STORE_CONFLICT;
	if (bytes_equal(m.acl, in->new_acl))
		return STORE_OK;
	result = seen_keep_from(turn, &m, in->new_acl);
	return result == STORE_OK ? turn_entry(turn, &e) : result;
}

/* The first of COUNT new UIDVALIDITYs for a restored partition.
 *
 * The same backup may have been restored before, and neither its content nor the clock can be trusted to differ from
 * then. A random part keeps the values apart. They also rise with the terms since the backup, so that a later restore
 * gets higher ones if the directory has survived. If a wrong clock has used up the range, they start again among the
 * values of a time before any server existed. */
static enum store_result choose_restored_uidvalidity(struct store_turn *turn, epoch_t epoch, uint64_t count,
                                                     uint32_t *v_r)
{
	const uint64_t terms = epoch - store_newest_epoch(turn->store);
	const uint64_t ahead = UIDVALIDITY_AHEAD +
	                       (terms < MAX_COUNTED_TERMS ? terms : MAX_COUNTED_TERMS) * 2 * UIDVALIDITY_SPREAD;
	uint64_t first = 0;
	uint32_t random;
	const enum store_result result = first_unused_uidvalidity(turn, &first);

	if (result != STORE_OK)
		return result;
	if (getrandom(&random, sizeof(random), 0) != (ssize_t)sizeof(random))
		return STORE_FAILED;
	first += ahead + random % UIDVALIDITY_SPREAD;
	*v_r = first + count < UIDVALIDITY_LAST ? (uint32_t)first : 1 + random % UIDVALIDITY_BEFORE_2004;
	return STORE_OK;
}

static enum store_result run_epoch(struct store_turn *turn, struct intent *intent, struct arena *a,
                                   struct intent_answer *out)
{
	const struct intent_epoch *in = &intent->epoch;
	struct entry e = { .type = ENTRY_EPOCH, .term.master = in->master, .term.in_sync = in->in_sync };

	(void)a;
	(void)out;
	if (in->epoch < turn->epoch)
		return STORE_BAD;
	if (!store_new_term_id(turn->store, &e.term.id))
		return STORE_FAILED;
	if (store_is_restored(turn->store)) {
		uint64_t count = index_count_mailboxes(turn->txn);
		enum store_result result = choose_restored_uidvalidity(turn, in->epoch, count, &e.term.uidvalidity);

		if (result != STORE_OK)
			return result;
		log_event(LOG_WARNING, "store.uidvalidity.renewed", LOG_STR("dir", store_dir(turn->store)),
		          LOG_U64("lsn", store_restored_lsn(turn->store)), LOG_U64("mailboxes", count),
		          LOG_U64("from", e.term.uidvalidity));
	}
	if (in->skipped > 0 && store_level_in_turn(turn->store) >= STORE_LEVEL_SKIPS) {
		/* New values for all mailboxes have moved the counter already. */
		const enum store_result result = e.term.uidvalidity != 0
		                                         ? STORE_OK
		                                         : next_uidvalidity(turn, in->skipped + CLOCKS_APART,
		                                                            &e.term.validities);

		/* Better a server that makes no mailboxes any more than one without a master. */
		if (result == STORE_LIMIT)
			e.term.validities = UINT32_MAX - 1;
		else if (result != STORE_OK)
			return result;
		e.term.skipped = in->skipped;
		log_event(LOG_INFO, "store.numbers.skipped", LOG_STR("dir", store_dir(turn->store)),
		          LOG_U64("epoch", in->epoch), LOG_U64("count", in->skipped));
	}
	return turn_entry(turn, &e);
}

static uint64_t cost_of_create(const struct intent *in)
{
	return 2 * MAILBOX_NAME_MAX + in->create.acl.n + attributes_cost(&in->create.attributes) +
	       subscription_cost(in->create.subscriber, in->create.name);
}

static uint64_t cost_of_rename(const struct intent *in)
{
	const struct intent_rename *r = &in->rename;
	uint64_t cost = r->count * (MAILBOX_NAME_MAX + 16);

	/* The two records of an undeletion are no larger than two more subscriptions to the old name. */
	for (size_t i = 0; r->adjusts_subscriptions && i < r->count; i++) {
		cost += 3 * subscription_cost(r->old_subscriber, r->pairs[i].from);
		cost += subscription_cost(r->new_subscriber, r->pairs[i].to);
	}
	return cost;
}

static uint64_t cost_of_rename_inbox(const struct intent *in)
{
	return rename_inbox_cost(&in->rename_inbox, in->rename_inbox.messages);
}

static uint64_t cost_of_acl(const struct intent *in)
{
	return in->set_acl.new_acl.n;
}

static enum store_result run_barrier(struct store_turn *turn, struct intent *in, struct arena *a,
                                     struct intent_answer *out)
{
	return STORE_OK;
}

static void subjects_of_create(struct intent *in, const struct subject_sink *to)
{
	subject_new_name(to, in->create.name, in->create.partition, &in->create.uidvalidity_above);
}

static void effects_of_create(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to)
{
	effect_report(to, (struct intent_effect){ .kind = EFFECT_CREATED, .name = in->create.name });
}

static void subjects_of_delete(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_NAME, in->delete.name);
}

static void effects_of_delete(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to)
{
	effect_report(to, (struct intent_effect){ .kind = answer->is_partial ? EFFECT_EXPUNGED : EFFECT_DELETED,
	                                          .name = in->delete.name });
}

static void subjects_of_rename(struct intent *in, const struct subject_sink *to)
{
	for (size_t i = 0; i < in->rename.count; i++) {
		subject_name(to, SUBJECT_NAME, in->rename.pairs[i].from);
		subject_name(to, SUBJECT_NAME, in->rename.pairs[i].to);
	}
}

static void effects_of_rename(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to)
{
	for (size_t i = 0; i < in->rename.count; i++)
		effect_report(to, (struct intent_effect){ .kind = EFFECT_RENAMED,
		                                          .name = in->rename.pairs[i].from,
		                                          .target = in->rename.pairs[i].to });
}

static void subjects_of_rename_inbox(struct intent *in, const struct subject_sink *to)
{
	struct intent_rename_inbox *r = &in->rename_inbox;

	subject_name(to, SUBJECT_NAME, r->from);
	subject_new_name(to, r->to, BYTES_NONE, &r->uidvalidity_above);
}

static void effects_of_rename_inbox(const struct intent *in, const struct intent_answer *answer,
                                    const struct effect_sink *to)
{
	const struct intent_rename_inbox *r = &in->rename_inbox;

	effect_report(to, (struct intent_effect){ .kind = EFFECT_CREATED, .name = r->to });
	effect_report(to, (struct intent_effect){ .kind = EFFECT_COPIED, .name = r->from, .target = r->to });
	effect_report(to, (struct intent_effect){ .kind = EFFECT_EXPUNGED, .name = r->from });
}

static void subjects_of_set_acl(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_NAME, in->set_acl.name);
}

const struct intent_row intent_barrier = { INTENT_FREES, NULL, run_barrier, ROUTE_TO_ALL, NULL, NULL, NULL };
const struct intent_row intent_epoch = { INTENT_FREES, NULL, run_epoch, ROUTE_NAMED, NULL, NULL, NULL };
const struct intent_row intent_create = { INTENT_GROWS,       cost_of_create,    run_create, ROUTE_BY_SUBJECTS,
	                                  subjects_of_create, effects_of_create, NULL };
const struct intent_row intent_delete = { INTENT_FREES,      NULL, run_delete, ROUTE_BY_SUBJECTS, subjects_of_delete,
	                                  effects_of_delete, NULL };
const struct intent_row intent_rename = { INTENT_CHANGES,     cost_of_rename,    run_rename, ROUTE_BY_SUBJECTS,
	                                  subjects_of_rename, effects_of_rename, NULL };
const struct intent_row intent_rename_inbox = { INTENT_GROWS,
	                                        cost_of_rename_inbox,
	                                        run_rename_inbox,
	                                        ROUTE_BY_SUBJECTS,
	                                        subjects_of_rename_inbox,
	                                        effects_of_rename_inbox,
	                                        NULL };
const struct intent_row intent_set_acl = { INTENT_GROWS,        cost_of_acl, run_set_acl, ROUTE_BY_SUBJECTS,
	                                   subjects_of_set_acl, NULL,        NULL };
