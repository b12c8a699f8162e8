/* ops_quota.c - the intent about quota roots, and whether the others' fit: decided against the turn's transaction, in
 * which each intent of the turn sees those before it. */
#include "ops_quota.h"

#include "index_quota.h"
#include "intent_row.h"
#include "names.h"
#include "ops_mailbox.h"
#include "quota.h"
#include "store_quotas.h"
#include "store_records.h"

static enum store_result set_annotation_limit(struct store_turn *turn, const struct intent_set_quota *in,
                                              struct arena *a)
{
	const struct intent *operation = turn->operation;
	const struct attribute_change change = {
		.user = BYTES_LIT(QUOTA_USER),
		.name = BYTES_LIT(QUOTA_ANNOTATIONS_NAME),
		.value = bytes_of(arena_printf(a, "%llu", (unsigned long long)in->limits.limit[QUOTA_ANNOTATIONS])),
		.is_set = in->limits.is_limited[QUOTA_ANNOTATIONS],
	};
	struct intent set = { .op = INTENT_ATTRIBUTE,
		              .attribute = { .name = in->name, .changes = { .at = &change, .count = 1 } } };
	struct intent_answer ignored = { 0 };
	enum store_result result;

	turn->operation = NULL; /* only the root's entry completes it */
	result = intent_run(turn, &set, a, &ignored);
	turn->operation = operation;
	if (result == STORE_NO_MAILBOX)
		return change.is_set ? STORE_BAD : STORE_OK;
	return result;
}

static enum store_result run_set_quota(struct store_turn *turn, struct intent *intent, struct arena *a,
                                       struct intent_answer *out)
{
	const struct intent_set_quota *in = &intent->set_quota;
	struct entry e = { .type = ENTRY_QUOTA, .quota.root = in->name, .quota.limits = in->limits };
	struct quota q;
	enum store_result result;
	enum kv_result r;

	(void)out;
	if (in->name.n == 0 || in->name.n > MAILBOX_NAME_MAX || bytes_find(in->name, '\0') < in->name.n)
		return STORE_BAD;
	for (unsigned i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (in->limits.limit[i] > (in->limits.is_limited[i] ? (uint64_t)INT64_MAX : 0))
			return STORE_BAD;
	}
	r = index_quota(turn->txn, in->name, &q);
	if (r == KV_FAILED)
		return STORE_FAILED;
	if (r == KV_NOT_FOUND && !index_has_below(turn->txn, in->name))
		return kv_has_failed(turn->txn) ? STORE_FAILED : STORE_NO_MAILBOX;
	result = in->sets_annotations ? set_annotation_limit(turn, in, a) : STORE_OK;
	return result != STORE_OK || (r == KV_OK && quota_limits_equal(&q.limits, &in->limits)) ? result
	                                                                                        : turn_entry(turn, &e);
}

static uint64_t cost_of_quota(const struct intent *in)
{
	(void)in;
	return 2 * MAILBOX_NAME_MAX;
}

static void subjects_of_set_quota(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_QUOTA_ROOT, in->set_quota.name);
}

const struct intent_row intent_set_quota = { INTENT_GROWS,          cost_of_quota, run_set_quota, ROUTE_BY_SUBJECTS,
	                                     subjects_of_set_quota, NULL,          NULL };

static enum store_result read_root(struct store_turn *turn, quota_reader_fn *read, struct bytes name, struct quota *q)
{
	const enum kv_result r = turn->quotas != NULL ? quota_root_on_server(turn, read, name, q)
	                                              : read(&(struct index_set){ &turn->txn, 1 }, name, q);

	if (r == KV_NOT_FOUND)
		*q = (struct quota){ 0 };
	return r == KV_OK || r == KV_NOT_FOUND ? STORE_OK : STORE_FAILED;
}

static enum store_result root_of(struct store_turn *turn, struct bytes name, struct quota *q)
{
	return read_root(turn, index_quota_in_use, name, q);
}

static enum kv_result read_with_annotations(const struct index_set *set, struct bytes name, struct quota *q)
{
	const enum kv_result r = index_quota_in_use(set, name, q);

	return r == KV_OK ? index_annotation_quota(set, q) : r;
}

enum store_result check_annotation_quota(struct store_turn *turn, struct bytes name, uint64_t more)
{
	struct quota q;
	enum store_result result = read_root(turn, index_annotation_bound, name, &q);

	if (result == STORE_OK && quota_is_exceeded_by_annotations(&q, more))
		result = read_root(turn, read_with_annotations, name, &q);
	return result == STORE_OK && quota_is_exceeded_by_annotations(&q, more) ? STORE_OVER_QUOTA : result;
}

enum store_result find_quotas(struct store_turn *turn, struct bytes name, struct quota quotas_r[QUOTA_SCOPES])
{
	const struct store_quotas *q = turn->quotas;

	if (q == NULL || !q->domain(q->arg, name, &quotas_r[QUOTA_OF_DOMAIN]))
		quotas_r[QUOTA_OF_DOMAIN] = (struct quota){ 0 };
	return root_of(turn, name, &quotas_r[QUOTA_OF_ROOT]);
}

enum store_result check_quota(struct store_turn *turn, struct bytes name, const uint64_t more[QUOTA_RESOURCES])
{
	struct quota q;
	const enum store_result result = root_of(turn, name, &q);

	return result == STORE_OK && quota_is_exceeded_by(&q, more) ? STORE_OVER_QUOTA : result;
}

enum store_result check_quotas_between(struct store_turn *turn, struct bytes from, struct bytes to,
                                       const uint64_t more[QUOTA_RESOURCES],
                                       const uint64_t more_within[QUOTA_RESOURCES])
{
	struct quota old[QUOTA_SCOPES] = { 0 }, new[QUOTA_SCOPES];
	enum store_result result = from.n == 0 ? STORE_OK : find_quotas(turn, from, old);

	if (result == STORE_OK)
		result = find_quotas(turn, to, new);
	for (size_t i = 0; result == STORE_OK && i < QUOTA_SCOPES; i++) {
		if (quota_is_exceeded_by(&new[i], bytes_equal(old[i].root, new[i].root) ? more_within : more))
			result = STORE_OVER_QUOTA;
	}
	return result;
}

enum store_result check_quota_of_move(struct store_turn *turn, struct bytes from, struct bytes to, uint64_t bytes,
                                      uint64_t count, bool with_mailbox)
{
	const uint64_t more[QUOTA_RESOURCES] = { bytes, count, with_mailbox };
	const uint64_t more_within[QUOTA_RESOURCES] = { [QUOTA_MAILBOX] = with_mailbox };

	return check_quotas_between(turn, from, to, more, more_within);
}

/* Whether a root of that name goes with one of the mailboxes. */
static bool is_among(const struct intent_rename *in, struct bytes root)
{
	for (size_t i = 0; i < in->count; i++) {
		if (bytes_equal(in->pairs[i].from, root))
			return true;
	}
	return false;
}

/* What comes to one root. */
struct coming {
	struct bytes root;
	uint64_t more[QUOTA_RESOURCES];
};

static struct coming *coming_to(struct coming *list, size_t *count, struct bytes root)
{
	for (size_t i = 0; i < *count; i++) {
		if (bytes_equal(list[i].root, root))
			return &list[i];
	}
	list[*count] = (struct coming){ .root = root };
	return &list[(*count)++];
}

enum store_result check_quota_of_rename(struct store_turn *turn, const struct intent_rename *in, struct arena *a)
{
	struct coming *list;
	struct quota old, new;
	struct bytes last = BYTES_NONE; /* a tree has few roots */
	bool last_goes = false;
	size_t count = 0;

	if ((turn->quotas == NULL || turn->quotas->count == 1) && !index_has_quotas(turn->txn))
		return STORE_OK;
	list = arena_array(a, in->count, sizeof(*list));
	for (size_t i = 0; i < in->count; i++) {
		struct coming *c;
		struct mailbox m;
		enum store_result result;

		/* What an administrator has back is taken whatever the limit. */
		if (names_is_deleted(in->pairs[i].from, NULL, NULL))
			continue;
		result = find_mailbox(turn, in->pairs[i].from, &m);

		if (result == STORE_OK)
			result = root_of(turn, in->pairs[i].from, &old);
		if (result == STORE_OK)
			result = root_of(turn, in->pairs[i].to, &new);
		if (result != STORE_OK)
			return result;
		if (!bytes_equal(last, old.root)) {
			last = old.root;
			last_goes = is_among(in, last);
		}
		if (new.root.n == 0 || bytes_equal(old.root, new.root) || (old.root.n > 0 && last_goes))
			continue;
		c = coming_to(list, &count, new.root);
		c->more[QUOTA_STORAGE] += m.bytes;
		c->more[QUOTA_MESSAGE] += m.exists;
		c->more[QUOTA_MAILBOX]++;
		if (quota_is_exceeded_by(&new, c->more))
			return STORE_OVER_QUOTA;
	}
	return STORE_OK;
}
