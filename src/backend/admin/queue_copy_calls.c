/* queue_copy_calls.c - stores the copies of the hosts' mail queues as attributes of the server, and decides who may
 * take them over.
 *
 * The master remembers only in memory when each host has last called. A host's silence counts from the time since which
 * the asking host has been in contact, so neither a new master nor one that was cut off gives away a live host's mail.
 * A takeover holds the lock from its decision to its commit. An owner that returns meanwhile therefore finds its
 * result. */
#include "queue_copy_calls.h"

#include <string.h>
#include <sys/param.h>

#include "alloc.h"
#include "arena_grow.h"
#include "backend_private.h"
#include "catch_up.h"
#include "change_survey.h"
#include "chars.h"
#include "clock.h"
#include "cursor.h"
#include "queue_copy_wire.h"
#include "queue_request.h"
#include "store_records.h"
#include "this_boot.h"
#include "view_others.h"
#include "words.h"

#define HEADS_USER QUEUE_USER "-heads:"
#define TAKEN_USER QUEUE_USER "-taken:"
#define PIECES_USER QUEUE_USER "-pieces"

#define CONTACT_GAP_MS 30000      /* a longer pause between two calls interrupts a host's contact */
#define REPLACED_SILENCE_MS 15000 /* of a queue whose frontend has another one now */
#define MISSED_BEATS_MS 12000     /* after which a queue is reported as silent */
#define MAX_KNOWN_OWNERS 4096

struct owner_contact {
	uint64_t since_ms, last_ms;
	bool is_leaving;
};

static struct {
	pthread_mutex_t lock;
	struct map by_owner;
} contacts = { .lock = PTHREAD_MUTEX_INITIALIZER };

struct copy_call {
	struct call *call;
	struct arena *arena;
	struct bytes owner, of;
	struct store_view *view;
	lsn_t last_restore;
	struct attribute_change *changes;
	size_t count, capacity;
};

/* ---- who is there ---- */

enum owner_absence { OWNER_PRESENT, OWNER_SILENT, OWNER_CERTAINLY_GONE };

static bool is_owner_name(struct bytes name)
{
	return name.n <= COPIES_MAX_OWNER && bytes_rfind(name, '.') < name.n && chars_are_alnum_or(name, ".-_");
}

static struct bytes frontend_of_owner(struct bytes owner)
{
	return bytes_sub(owner, 0, bytes_rfind(owner, '.'));
}

static bool note_contact(struct copy_call *cc)
{
	const json_t *is_leaving = json_object_get(cc->call->head.arguments, "leaving");
	struct owner_contact *contact;

	(void)pthread_mutex_lock(&contacts.lock);
	contact = map_get(&contacts.by_owner, cc->owner);
	if (contact == NULL && contacts.by_owner.n < MAX_KNOWN_OWNERS)
		(void)map_put(&contacts.by_owner, cc->owner, contact = must_calloc(1, sizeof(*contact)));
	if (contact != NULL) {
		const uint64_t now_ms = clock_mono_ms();

		if (contact->last_ms == 0 || now_ms - contact->last_ms > CONTACT_GAP_MS)
			*contact = (struct owner_contact){ .since_ms = now_ms };
		contact->last_ms = now_ms;
		if (is_leaving != NULL)
			contact->is_leaving = json_is_true(is_leaving);
	}
	(void)pthread_mutex_unlock(&contacts.lock);
	return contact != NULL || call_fail(cc->call, "overQuota", "more than %d queues have called", MAX_KNOWN_OWNERS);
}

/* With the lock held, like the next two. */
static uint64_t silence_of(const struct copy_call *cc, struct bytes owner)
{
	const struct owner_contact *asker = map_get(&contacts.by_owner, cc->owner);
	const struct owner_contact *other = map_get(&contacts.by_owner, owner);

	return clock_mono_ms() - MAX(other != NULL ? other->last_ms : 0, asker->since_ms);
}

/* Whether a queue of FRONTEND has called in the last LIMIT_MS. */
static bool has_frontend_called(struct bytes frontend, uint64_t limit_ms)
{
	MAP_EACH (it, &contacts.by_owner) {
		const struct owner_contact *contact = it.value;

		if (bytes_equal(frontend_of_owner(it.key), frontend) && clock_mono_ms() - contact->last_ms < limit_ms)
			return true;
	}
	return false;
}

static enum owner_absence absence_of(const struct copy_call *cc, struct bytes owner)
{
	const struct owner_contact *asker = map_get(&contacts.by_owner, cc->owner);
	const struct owner_contact *other = map_get(&contacts.by_owner, owner);
	const uint64_t takeover_ms = config_number(cc->call->backend->cfg, "queue_takeover_s") * 1000;
	const uint64_t now_ms = clock_mono_ms(), last_ms = other != NULL ? other->last_ms : 0;
	const uint64_t silence_ms = silence_of(cc, owner);

	if (other == asker)
		return OWNER_PRESENT;
	if (other != NULL && other->is_leaving && now_ms - last_ms < CONTACT_GAP_MS)
		return OWNER_CERTAINLY_GONE;
	if (bytes_equal(frontend_of_owner(owner), frontend_of_owner(cc->owner)) &&
	    silence_ms >= MIN(takeover_ms, REPLACED_SILENCE_MS))
		return OWNER_CERTAINLY_GONE;
	return silence_ms >= takeover_ms ? OWNER_SILENT : OWNER_PRESENT;
}

/* Whether the service of OWNER has called lately, and keeps its mail. */
static bool is_owner_at_work(const struct copy_call *cc, struct bytes owner)
{
	const uint64_t takeover_ms = config_number(cc->call->backend->cfg, "queue_takeover_s") * 1000;
	const struct owner_contact *contact;
	bool is_at_work;

	(void)pthread_mutex_lock(&contacts.lock);
	contact = map_get(&contacts.by_owner, owner);
	is_at_work = contact != NULL && !contact->is_leaving &&
	             clock_mono_ms() - contact->last_ms < MIN(takeover_ms, CONTACT_GAP_MS);
	(void)pthread_mutex_unlock(&contacts.lock);
	return is_at_work;
}

/* ---- records ---- */

static struct bytes user_for_owner(const struct copy_call *cc, const char *prefix, struct bytes owner)
{
	return bytes_of(arena_printf(cc->arena, "%s%.*s", prefix, BYTES_FMT(owner)));
}

static struct bytes name_of_piece(const struct copy_call *cc, struct bytes id, uint64_t piece)
{
	return bytes_of(arena_printf(cc->arena, "%.*s/%llu", BYTES_FMT(id), (unsigned long long)piece));
}

/* VALUE_R may be NULL. */
static bool find_copy_record(const struct copy_call *cc, struct bytes user, struct bytes name, struct bytes *value_r)
{
	struct bytes value = BYTES_NONE;
	const bool is_found = store_view_attribute(cc->view, 0, &(struct attribute){ .user = user, .name = name },
	                                           &value, NULL) == STORE_OK;

	if (value_r != NULL)
		*value_r = is_found ? value : BYTES_NONE;
	return is_found;
}

static bool has_copy_records(const struct copy_call *cc, struct bytes user)
{
	struct view_attributes it;
	struct attribute first;
	bool has_some;

	store_view_attributes(cc->view, 0, 0, user, &it);
	has_some = view_attributes_next(&it, &first);
	view_attributes_end(&it);
	return has_some;
}

/* VALUE is NULL for a removal. */
static void change_copy_record(struct copy_call *cc, struct bytes user, struct bytes name, const struct bytes *value)
{
	cc->changes = arena_grow(cc->arena, cc->changes, cc->count, &cc->capacity, sizeof(*cc->changes));
	cc->changes[cc->count++] = (struct attribute_change){
		.user = user, .name = name, .value = value != NULL ? *value : BYTES_NONE, .is_set = value != NULL
	};
}

/* RECORD is an owner's. Such an owner may have sent its mail since the backup, or may still run in another cluster. */
static bool predates_restore(const struct copy_call *cc, struct bytes record)
{
	uint64_t restore;

	return !bytes_to_u64(bytes_cut(&record, ' '), UINT64_MAX, &restore) || restore < cc->last_restore;
}

/* The time makes each record differ from the last, so that a test writes something. */
static void record_owner(struct copy_call *cc, bool is_test)
{
	struct bytes record;

	(void)find_copy_record(cc, BYTES_LIT(QUEUE_OWNERS_USER), cc->owner, &record);
	if (!is_test && !predates_restore(cc, record))
		return;
	record = bytes_of(
		arena_printf(cc->arena, "%llu %lld", (unsigned long long)cc->last_restore, (long long)clock_wall_us()));
	change_copy_record(cc, BYTES_LIT(QUEUE_OWNERS_USER), cc->owner, &record);
}

static bool begin_copy_call(struct copy_call *cc, struct call *c)
{
	const struct bytes of = json_get_bytes(c->head.arguments, "of");

	*cc = (struct copy_call){ .call = c,
		                  .arena = &c->task.arena,
		                  .owner = json_get_bytes(c->head.arguments, "owner") };
	cc->of = of.n > 0 ? of : cc->owner;
	if (!is_owner_name(cc->owner) || !is_owner_name(cc->of))
		return call_fail(c, "invalidArguments", "the name of a queue is not valid");
	return note_contact(cc);
}

static bool open_copy_view(struct copy_call *cc)
{
	struct store *store = cc->call->backend->stores->stores[0];

	if ((cc->view = store_view_open(store, NULL)) == NULL)
		return call_fail(cc->call, "serverUnavailable", "the index cannot be read");
	cc->last_restore = change_last_restore(store, cc->view,
	                                       catch_up_followed_restore(cc->call->backend->catch_up, 0));
	return true;
}

static bool close_copy_view(struct copy_call *cc)
{
	const bool has_failed = store_view_has_failed(cc->view);

	store_view_close(&cc->view);
	return !has_failed || call_fail(cc->call, "serverUnavailable", "the index cannot be read");
}

/* Close the view, commit the changes on all in-sync members, and respond. */
static bool commit_copy_call(struct copy_call *cc, unsigned min_copies)
{
	struct call *c = cc->call;
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .needs_in_sync = true,
		             .min_copies = min_copies,
		             .attribute.changes = { .at = cc->changes, .count = cc->count } };
	struct mail_step step = { .start = mail_step_submit, .arg = &in }, *const steps[] = { &step };

	if (!close_copy_view(cc) || call_has_failed(c))
		return false;
	if (mail_task_run(&c->task, steps, cc->count > 0))
		return call_respond(c, NULL, json_object());
	call_note_cause(c, store_result_cause(step.answer.result));
	if (step.answer.result == STORE_FEW_COPIES)
		return call_fail(c, "serverUnavailable", "fewer than %u members of %s are in sync", min_copies,
		                 c->backend->server);
	return call_fail_with(c, &step.error);
}

/* ---- the calls ---- */

static json_t *list_gone_owners(struct copy_call *cc)
{
	json_t *gone = json_array();
	struct view_attributes it;
	struct attribute owner;

	store_view_attributes(cc->view, 0, 0, BYTES_LIT(QUEUE_OWNERS_USER), &it);
	while (view_attributes_next(&it, &owner)) {
		const enum owner_absence absence = absence_of(cc, owner.name);

		if (absence != OWNER_PRESENT && has_copy_records(cc, user_for_owner(cc, HEADS_USER, owner.name)))
			(void)json_array_append_new(gone, json_pack("{s:o s:b s:b}", "owner", jmap_string(owner.name),
			                                            "certain", absence == OWNER_CERTAINLY_GONE,
			                                            "restored", predates_restore(cc, owner.value)));
	}
	view_attributes_end(&it);
	return gone;
}

static size_t count_complete_copies(const struct copy_call *cc, struct bytes owner)
{
	struct view_attributes it;
	struct attribute head;
	size_t count = 0;

	store_view_attributes(cc->view, 0, 0, user_for_owner(cc, HEADS_USER, owner), &it);
	while (view_attributes_next(&it, &head))
		count += head.value.n > 0;
	view_attributes_end(&it);
	return count;
}

/* Returns NULL if the queue is at work, or if it is empty and its frontend has another one now. */
static json_t *describe_silent_owner(const struct copy_call *cc, const struct attribute *owner)
{
	const uint64_t takeover_ms = config_number(cc->call->backend->cfg, "queue_takeover_s") * 1000;
	const uint64_t limit_ms = MIN(MISSED_BEATS_MS, takeover_ms / 2);
	uint64_t silence_ms, left_ms;
	bool is_replaced;
	size_t count;

	(void)pthread_mutex_lock(&contacts.lock);
	silence_ms = silence_of(cc, owner->name);
	is_replaced = has_frontend_called(frontend_of_owner(owner->name), limit_ms);
	(void)pthread_mutex_unlock(&contacts.lock);
	if (silence_ms < limit_ms)
		return NULL;
	count = count_complete_copies(cc, owner->name);
	if (count == 0 && is_replaced)
		return NULL;
	left_ms = takeover_ms - MIN(takeover_ms, silence_ms);
	return json_pack("{s:o s:b s:I s:I}", "owner", jmap_string(owner->name), "restored",
	                 predates_restore(cc, owner->value), "count", (json_int_t)count, "takeover_in_s",
	                 (json_int_t)howmany(left_ms, 1000));
}

/* It counts without the lock, which every call needs. */
static json_t *list_silent_owners(const struct copy_call *cc)
{
	json_t *silent = json_array();
	struct view_attributes it;
	struct attribute owner;

	store_view_attributes(cc->view, 0, 0, BYTES_LIT(QUEUE_OWNERS_USER), &it);
	while (view_attributes_next(&it, &owner)) {
		json_t *described = describe_silent_owner(cc, &owner);

		if (described != NULL)
			(void)json_array_append_new(silent, described);
	}
	view_attributes_end(&it);
	return silent;
}

static bool has_restored_copies(const struct copy_call *cc)
{
	struct bytes record;

	return find_copy_record(cc, BYTES_LIT(QUEUE_OWNERS_USER), cc->owner, &record) && predates_restore(cc, record);
}

static bool serve_copies_beat(struct call *c)
{
	struct copy_call cc;
	json_t *response = NULL;

	if (!begin_copy_call(&cc, c))
		return false;
	(void)pthread_mutex_lock(&contacts.lock);
	if (open_copy_view(&cc))
		response = json_pack("{s:I s:I s:I s:b s:b s:o}", "epoch", (json_int_t)store_view_epoch(cc.view),
		                     "takeover_s", (json_int_t)config_number(c->backend->cfg, "queue_takeover_s"),
		                     "min_copies", (json_int_t)config_number(c->backend->cfg, "min_copies"), "taken",
		                     has_copy_records(&cc, user_for_owner(&cc, TAKEN_USER, cc.owner)), "restored",
		                     has_restored_copies(&cc), "gone", list_gone_owners(&cc));
	(void)pthread_mutex_unlock(&contacts.lock);
	if (response != NULL)
		(void)json_object_set_new(response, "silent", list_silent_owners(&cc));
	(void)call_keep(c, response);
	return cc.view != NULL && close_copy_view(&cc) && call_respond(c, NULL, json_incref(response));
}

static bool serve_copies_list(struct call *c)
{
	const char *prefix = json_get_flag(c->head.arguments, "taken") ? TAKEN_USER : HEADS_USER;
	struct view_attributes it;
	struct attribute head;
	struct copy_call cc;

	if (!begin_copy_call(&cc, c) || !open_copy_view(&cc))
		return false;
	store_view_attributes(cc.view, 0, 0, user_for_owner(&cc, prefix, cc.of), &it);
	while (view_attributes_next(&it, &head)) {
		buffer_add_bytes32(&c->data_out, head.name);
		buffer_add_bytes32(&c->data_out, bytes_sub(head.value, 0, COPIES_MARK_SIZE));
	}
	view_attributes_end(&it);
	return close_copy_view(&cc) &&
	       call_respond(c, NULL,
	                    json_pack("{s:I s:b}", "time_ms", (json_int_t)(clock_wall_us() / 1000), "at_work",
	                              is_owner_at_work(&cc, cc.of)));
}

static bool serve_copies_get(struct call *c)
{
	const struct bytes id = json_get_bytes(c->head.arguments, "id");
	struct bytes head, piece;
	struct copy_call cc;

	if (!queue_id_is_valid(id))
		return call_fail(c, "invalidArguments", "the queue id is not valid");
	if (!begin_copy_call(&cc, c) || !open_copy_view(&cc))
		return false;
	(void)find_copy_record(&cc, user_for_owner(&cc, HEADS_USER, cc.of), id, &head);
	buffer_add_bytes32(&c->data_out, head);
	(void)find_copy_record(&cc, BYTES_LIT(PIECES_USER),
	                       name_of_piece(&cc, id, json_get_number(c->head.arguments, "piece")), &piece);
	buffer_add_bytes32(&c->data_out, piece);
	return close_copy_view(&cc) && call_respond(c, NULL, json_object());
}

/* A member on the sender's own host is lost together with the queue. */
static unsigned required_members(const struct call *c)
{
	const uint64_t configured = json_get_flag(c->head.arguments, "strict")
	                                    ? config_number(c->backend->cfg, "min_copies")
	                                    : 1;
	const struct bytes boot = json_get_bytes(c->head.arguments, "boot");
	struct buffer own = { 0 };
	const bool may_be_local = boot.n > 0 && (!this_boot_name(&own, NULL) || bytes_equal(buffer_bytes(&own), boot));

	buffer_fini(&own);
	return (unsigned)MAX(configured, may_be_local ? 2u : 1u);
}

/* An empty head leads to the pieces of an incomplete copy. A head without pieces is skipped, and so is a copy that has
 * been taken over. The owner notices both when it compares its list. */
static void add_put_records(struct copy_call *cc)
{
	const struct bytes heads = user_for_owner(cc, HEADS_USER, cc->owner);
	const struct bytes taken = user_for_owner(cc, TAKEN_USER, cc->owner);
	struct bytes id, value, begun = BYTES_NONE;
	uint32_t piece;

	for (struct cursor in = cursor_of(cc->call->data); !cursor_at_end(&in);) {
		if (!cursor_bytes32(&in, QUEUE_MAX_VALUE, &id) || !queue_id_is_valid(id) ||
		    !cursor_u32le(&in, &piece) || !cursor_bytes32(&in, ATTRIBUTE_VALUE_MAX, &value)) {
			(void)call_fail(cc->call, "invalidArguments", "a record of a copy is malformed");
			return;
		}
		if (find_copy_record(cc, taken, id, NULL))
			continue;
		if (!bytes_equal(id, begun) && !find_copy_record(cc, heads, id, NULL)) {
			if (piece != 0)
				continue;
			change_copy_record(cc, heads, id, &BYTES_NONE);
		}
		begun = id;
		if (piece == COPIES_HEAD)
			change_copy_record(cc, heads, id, &value);
		else
			change_copy_record(cc, BYTES_LIT(PIECES_USER), name_of_piece(cc, id, piece), &value);
	}
}

static bool serve_copies_put(struct call *c)
{
	struct copy_call cc;

	if (!begin_copy_call(&cc, c) || !open_copy_view(&cc))
		return false;
	record_owner(&cc, c->data.n == 0);
	add_put_records(&cc);
	return commit_copy_call(&cc, required_members(c));
}

static void claim_copy(struct copy_call *cc, struct bytes id)
{
	const struct bytes own = user_for_owner(cc, HEADS_USER, cc->owner);
	const struct bytes former = user_for_owner(cc, HEADS_USER, cc->of);
	struct bytes head;

	if (find_copy_record(cc, former, id, &head) && head.n > 0) {
		head = arena_copy(cc->arena, head);
		change_copy_record(cc, former, id, NULL);
		change_copy_record(cc, user_for_owner(cc, TAKEN_USER, cc->of), id, &BYTES_NONE);
		change_copy_record(cc, own, id, &head);
		change_copy_record(cc, user_for_owner(cc, TAKEN_USER, cc->owner), id, NULL);
		record_owner(cc, false);
	} else if (!find_copy_record(cc, own, id, NULL)) {
		return;
	}
	buffer_addf(&cc->call->data_out, "%.*s ", BYTES_FMT(id));
}

/* The pieces of a copy that was taken over belong to its new owner. */
static void drop_copy(struct copy_call *cc, struct bytes id)
{
	const struct bytes heads = user_for_owner(cc, HEADS_USER, cc->of);

	if (!find_copy_record(cc, heads, id, NULL)) {
		if (bytes_equal(cc->of, cc->owner))
			change_copy_record(cc, user_for_owner(cc, TAKEN_USER, cc->of), id, NULL);
		return;
	}
	change_copy_record(cc, heads, id, NULL);
	for (uint64_t i = 0; find_copy_record(cc, BYTES_LIT(PIECES_USER), name_of_piece(cc, id, i), NULL); i++)
		change_copy_record(cc, BYTES_LIT(PIECES_USER), name_of_piece(cc, id, i), NULL);
}

static bool change_each_copy(struct copy_call *cc, void (*change)(struct copy_call *cc, struct bytes id))
{
	size_t count = 0;

	if (!open_copy_view(cc))
		return false;
	for (struct bytes rest = cc->call->data, id; words_next(&rest, &id) && !call_has_failed(cc->call);) {
		if (!queue_id_is_valid(id) || ++count > COPIES_MAX_IDS)
			(void)call_fail(cc->call, "invalidArguments", "give up to %d valid queue ids", COPIES_MAX_IDS);
		else
			change(cc, id);
	}
	return commit_copy_call(cc, 1);
}

static bool change_foreign_copies(struct copy_call *cc, void (*change)(struct copy_call *cc, struct bytes id))
{
	bool ok;

	(void)pthread_mutex_lock(&contacts.lock);
	ok = absence_of(cc, cc->of) != OWNER_PRESENT
	             ? change_each_copy(cc, change)
	             : call_fail(cc->call, "forbidden", "the host of %.*s is present", BYTES_FMT(cc->of));
	(void)pthread_mutex_unlock(&contacts.lock);
	return ok;
}

static bool serve_copies_claim(struct call *c)
{
	struct copy_call cc;

	return begin_copy_call(&cc, c) && change_foreign_copies(&cc, claim_copy);
}

static bool serve_copies_drop(struct call *c)
{
	struct copy_call cc;

	return begin_copy_call(&cc, c) &&
	       (bytes_equal(cc.of, cc.owner) ? change_each_copy : change_foreign_copies)(&cc, drop_copy);
}

const struct call_handler queue_copy_calls[] = {
	{ COPIES_BEAT_CALL, serve_copies_beat, NULL, CALL_FOR_ADMINS },
	{ COPIES_LIST_CALL, serve_copies_list, NULL, CALL_FOR_ADMINS },
	{ COPIES_GET_CALL, serve_copies_get, NULL, CALL_FOR_ADMINS },
	{ COPIES_PUT_CALL, serve_copies_put, NULL, CALL_FOR_ADMINS },
	{ COPIES_CLAIM_CALL, serve_copies_claim, NULL, CALL_FOR_ADMINS },
	{ COPIES_DROP_CALL, serve_copies_drop, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
