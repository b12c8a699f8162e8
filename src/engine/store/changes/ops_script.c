/* ops_script.c - changes of stored scripts. They are decided in the turn and are one entry, so that two sessions cannot
 * rename onto each other's script or delete the one that becomes active. */
#include "index_attribute.h"
#include "intent_row.h"
#include "ops_mailbox.h"
#include "ops_quota.h"
#include "sieve_records.h"

struct script_plan {
	struct store_turn *turn;
	struct arena *a;
	const struct intent_script *in;
	mailbox_id_t inbox;
	struct bytes key, record, active; /* the last two are lent by the index; empty: there is none */
	struct attribute_change changes[5];
	size_t count;
};

static struct bytes script_key(struct arena *a, char mark, struct bytes name)
{
	return bytes_of(arena_printf(a, "%c%s", mark, arena_str(a, name)));
}

static struct bytes script_value(const struct script_plan *p, struct bytes key)
{
	const struct attribute of = { .user = BYTES_LIT(SCRIPTS_USER), .name = key };
	struct bytes value;

	return index_attribute(p->turn->txn, p->inbox, &of, &value) == KV_OK ? value : BYTES_NONE;
}

/* An empty VALUE removes it. */
static void plan_script_value(struct script_plan *p, struct bytes key, struct bytes value)
{
	p->changes[p->count++] = (struct attribute_change){
		.user = BYTES_LIT(SCRIPTS_USER), .name = key, .value = value, .is_set = value.n > 0
	};
}

static void plan_script_id(struct script_plan *p, struct bytes name, uint64_t id)
{
	struct buffer value = { 0 };

	buffer_add_u64le(&value, id);
	plan_script_value(p, script_key(p->a, SCRIPT_ID_MARK, name), arena_adopt(p->a, &value));
}

/* An older release may have left the id of a deleted script under this name, so that is always replaced. */
static void plan_new_script_id(struct script_plan *p)
{
	const struct intent_script *in = p->in;
	const uint64_t id = in->how == SCRIPT_CREATE ? in->id : index_free_script_id(p->turn->txn, p->inbox, in->name);

	if (id != entry_hash(in->name))
		plan_script_id(p, in->name, id);
	else
		plan_script_value(p, script_key(p->a, SCRIPT_ID_MARK, in->name), BYTES_NONE);
}

static enum store_result check_script_quota(struct script_plan *p)
{
	const struct intent_script *in = p->in;
	const size_t had = p->record.n > 0 ? p->record.n : SCRIPT_DIGEST_SIZE;

	if (p->inbox == 0 || in->record.n <= had)
		return STORE_OK;
	return check_quota(p->turn, in->inbox, (uint64_t[QUOTA_RESOURCES]){ [QUOTA_STORAGE] = in->record.n - had });
}

static enum store_result plan_script_put(struct script_plan *p)
{
	const struct intent_script *in = p->in;
	struct script_usage usage = index_script_usage(p->turn->txn, p->inbox);

	if (p->record.n == 0 && usage.count >= in->most)
		return STORE_LIMIT;
	if (p->record.n == 0)
		plan_new_script_id(p);
	plan_script_value(p, p->key, in->record);
	return check_script_quota(p);
}

static enum store_result plan_script_restore(struct script_plan *p)
{
	if (p->record.n > 0)
		return STORE_EXISTS;
	plan_new_script_id(p);
	plan_script_value(p, p->key, p->in->record);
	if (p->in->was_active && p->active.n == 0)
		plan_script_value(p, BYTES_LIT(SCRIPT_ACTIVE), p->in->name);
	return STORE_OK;
}

static enum store_result plan_script_rename(struct script_plan *p, struct bytes record)
{
	struct bytes to = script_key(p->a, SCRIPT_MARK, p->in->new_name);

	if (script_value(p, to).n > 0)
		return STORE_EXISTS;
	plan_script_value(p, to, arena_copy(p->a, record));
	plan_script_value(p, p->key, BYTES_NONE);
	if (p->inbox != 0) {
		plan_script_id(p, p->in->new_name, index_script_id(p->turn->txn, p->inbox, p->in->name));
		plan_script_value(p, script_key(p->a, SCRIPT_ID_MARK, p->in->name), BYTES_NONE);
	}
	if (bytes_equal(p->active, p->in->name))
		plan_script_value(p, BYTES_LIT(SCRIPT_ACTIVE), p->in->new_name);
	return STORE_OK;
}

static enum store_result plan_script_update(struct script_plan *p)
{
	enum store_result result;

	if (bytes_equal(p->in->name, p->in->new_name))
		return plan_script_put(p);
	result = plan_script_rename(p, p->in->record);
	return result == STORE_OK ? check_script_quota(p) : result;
}

static enum store_result plan_script(struct script_plan *p)
{
	switch (p->in->how) {
	case SCRIPT_PUT:
		return plan_script_put(p);
	case SCRIPT_CREATE:
		return p->record.n > 0 ? STORE_EXISTS : plan_script_put(p);
	case SCRIPT_UPDATE:
		return p->record.n == 0 ? STORE_GONE : plan_script_update(p);
	case SCRIPT_RESTORE:
		return plan_script_restore(p);
	case SCRIPT_RENAME:
		return p->record.n == 0 ? STORE_GONE : plan_script_rename(p, p->record);
	case SCRIPT_ACTIVATE:
		plan_script_value(p, BYTES_LIT(SCRIPT_ACTIVE), p->in->name);
		return p->record.n == 0 && p->in->name.n > 0 ? STORE_GONE : STORE_OK;
	case SCRIPT_DELETE:
		plan_script_value(p, script_key(p->a, SCRIPT_ID_MARK, p->in->name), BYTES_NONE);
		plan_script_value(p, p->key, BYTES_NONE);
		return p->record.n == 0 ? STORE_GONE : bytes_equal(p->active, p->in->name) ? STORE_CONFLICT : STORE_OK;
	}
	return STORE_BAD;
}

static enum store_result run_script(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	const struct intent_script *in = &intent->script;
	struct script_plan p = { .turn = turn, .a = a, .in = in, .key = script_key(a, SCRIPT_MARK, in->name) };
	struct intent set = { .op = INTENT_ATTRIBUTE, .attribute.name = in->inbox };
	struct mailbox m = { 0 };
	enum store_result result = in->inbox.n > 0 ? find_mailbox(turn, in->inbox, &m) : STORE_OK;

	if (result != STORE_OK)
		return result;
	if (store_format_level(turn->store) < STORE_LEVEL_SIEVE)
		return STORE_BAD;
	p.inbox = m.id;
	p.record = script_value(&p, p.key);
	p.active = script_value(&p, BYTES_LIT(SCRIPT_ACTIVE));
	result = plan_script(&p);
	if (kv_has_failed(turn->txn))
		return STORE_FAILED;
	set.attribute.changes = (struct attribute_changes){ .at = p.changes, .count = p.count };
	return result == STORE_OK ? intent_run(turn, &set, a, out) : result;
}

static uint64_t cost_of_script(const struct intent *in)
{
	return 6 * ATTRIBUTE_NAME_MAX + (in->script.how == SCRIPT_RENAME ? ATTRIBUTE_VALUE_MAX : in->script.record.n);
}

static void subjects_of_script(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_NAME, in->script.inbox);
}

const struct intent_row intent_script = { INTENT_GROWS,       cost_of_script, run_script, ROUTE_BY_SUBJECTS,
	                                  subjects_of_script, NULL,           NULL };
