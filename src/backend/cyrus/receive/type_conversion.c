/* type_conversion.c - gives mailboxes that an earlier version has received from Cyrus their type, and the original
 * names of their annotations (imported_type.h).
 *
 * The walk finds them in each term, because the previous master may have been of such a version, and when they move
 * here from such a server. The job converts them in batches. The type comes first, since it closes a mailbox to other
 * users. The attributes follow, and then the report to the directory. A mailbox that fails in any phase is tried again.
 */
#include "background.h"
#include "imported_type.h"
#include "log.h"
#include "work_survey.h"

#define MAX_CONVERSIONS 100 /* in one batch */
#define CONVERSION_PAUSE_MS 10
#define CONVERSION_REFUSED_MS 10000

/* Why a mailbox is in the job's set. */
enum { CONVERSION_FOUND = 1, CONVERSION_RETRIED = 2 };

enum conversion_phase { CONVERT_TYPE, CONVERT_ATTRIBUTES, CONVERT_RECORD, CONVERSION_PHASES };

struct converted_mailbox {
	mailbox_id_t id;
	struct bytes name, old_acl;
	struct type_repair repair;
	const struct batch_item *step; /* of the current phase; NULL: it has none */
	bool has_failed;
};

struct conversion_batch {
	struct converted_mailbox at[MAX_CONVERSIONS];
	size_t count;
	struct arena arena;
	bool has_failed, was_refused;
};

extern struct background_job type_conversion;

/* False: the mailbox needs nothing. One that is still arriving is visited again when it gets its name. */
static bool plan_conversion(struct store_view *v, mailbox_id_t id, bool is_retried, struct arena *a,
                            struct converted_mailbox *k)
{
	struct mailbox m;
	bool may_be_unannounced;

	if (store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK || names_is_stale(m.name, NULL) ||
	    (names_is_moving(m.name) && !names_is_standby(m.name)))
		return false;
	*k = (struct converted_mailbox){ .id = id,
		                         .name = arena_copy(a, m.name),
		                         .old_acl = arena_copy(a, m.acl),
		                         .repair = imported_type_repair(v, &m, a) };
	may_be_unannounced = is_retried && (!mailbox_is_mail(m.acl) || k->repair.has_own_mail);
	return may_be_unannounced || k->repair.attributes.count > 0 || !bytes_equal(k->repair.acl, m.acl);
}

static bool is_unconverted(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	struct converted_mailbox k;
	struct arena a = { 0 };
	const bool is = what != STORE_CHANGE_MESSAGES && plan_conversion(r->view, m->id, false, &a, &k);

	arena_fini(&a);
	return is;
}

static void find_unconverted_mailbox(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	const bool is_new = what == 0 || (what & (STORE_CHANGE_CREATED | STORE_CHANGE_NAME)) != 0;
	struct converted_mailbox k;
	struct arena a = { 0 };

	if (is_new && plan_conversion(v, id, false, &a, &k)) {
		background_add_mailbox(&type_conversion, id, CONVERSION_FOUND);
		background_wake(&type_conversion, CONVERSION_PAUSE_MS);
	}
	arena_fini(&a);
}

static const struct batch_item *add_conversion_step(struct intent_batch *steps, const struct converted_mailbox *k,
                                                    enum conversion_phase phase)
{
	const size_t partition = partition_of(k->id);

	if (phase == CONVERT_TYPE && !bytes_equal(k->old_acl, k->repair.acl))
		intent_batch_add(steps, partition, INTENT_SET_ACL)->set_acl =
			(struct intent_set_acl){ k->name, k->old_acl, k->repair.acl };
	else if (phase == CONVERT_ATTRIBUTES && k->repair.attributes.count > 0)
		intent_batch_add(steps, partition, INTENT_ATTRIBUTE)->attribute =
			(struct intent_attribute){ .name = k->name, .changes = k->repair.attributes };
	else if (phase == CONVERT_RECORD)
		intent_batch_add_command(steps, partition, MEMBER_ANNOUNCE, k->name, BYTES_NONE);
	else
		return NULL;
	return steps->last;
}

static bool check_conversion_step(struct conversion_batch *c, const struct converted_mailbox *k,
                                  enum conversion_phase phase)
{
	const enum store_result result = k->step->request.answer.result;

	if (phase == CONVERT_RECORD)
		return k->step->command->outcome == MUPDATE_OUTCOME_OK;
	if (result == STORE_OK && phase == CONVERT_TYPE && k->repair.has_own_mail) {
		log_event(LOG_WARNING, "csync.type.left", LOG_BYTES("mbox", k->name));
	} else if (result == STORE_OK && phase == CONVERT_TYPE) {
		log_event(LOG_INFO, "csync.type.converted", LOG_BYTES("mbox", k->name),
		          LOG_STR("type", mailbox_type_name(mailbox_type_of(k->repair.acl))));
	} else if (result != STORE_OK && result != STORE_NOT_MASTER && result != STORE_NO_MAILBOX &&
	           result != STORE_CONFLICT && !c->was_refused) {
		c->was_refused = true;
		log_event(LOG_WARNING, "csync.type.delayed", LOG_BYTES("mbox", k->name),
		          LOG_STR("why", store_result_name(result)));
	}
	return result == STORE_OK;
}

static void run_conversion_phase(struct task *t, struct conversion_batch *c, enum conversion_phase phase)
{
	struct intent_batch steps = { 0 };

	for (struct converted_mailbox *k = c->at; k < c->at + c->count; k++)
		k->step = k->has_failed ? NULL : add_conversion_step(&steps, k, phase);
	(void)task_submit(t, &steps);
	for (struct converted_mailbox *k = c->at; k < c->at + c->count; k++) {
		if (k->step != NULL && !check_conversion_step(c, k, phase)) {
			k->has_failed = c->has_failed = true;
			background_add_mailbox(&type_conversion, k->id, CONVERSION_RETRIED);
		}
	}
	intent_batch_fini(&steps);
}

static bool convert_batch(struct task *t, const struct store_changes *found, size_t first)
{
	struct store_view *v = task_may_continue(t) ? backend_view(t->backend, &t->why) : NULL;
	struct conversion_batch c = { .has_failed = v == NULL };

	for (size_t i = first; i < found->n && i < first + MAX_CONVERSIONS; i++) {
		const struct store_change m = found->of[i];

		if (v == NULL)
			background_add_mailbox(&type_conversion, m.mailbox, m.what);
		else if (plan_conversion(v, m.mailbox, (m.what & CONVERSION_RETRIED) != 0, &c.arena, &c.at[c.count]))
			c.count++;
	}
	store_view_close(&v);
	for (enum conversion_phase phase = CONVERT_TYPE; phase < CONVERSION_PHASES; phase++)
		run_conversion_phase(t, &c, phase);
	arena_fini(&c.arena);
	(void)task_sleep(t, c.was_refused ? CONVERSION_REFUSED_MS : CONVERSION_PAUSE_MS);
	return !c.has_failed;
}

static bool convert_types(struct task *t)
{
	struct store_changes found = background_take_mailboxes(&type_conversion);
	bool ok = true;

	for (size_t i = 0; i < found.n; i += MAX_CONVERSIONS)
		ok = convert_batch(t, &found, i) && ok;
	store_changes_fini(&found);
	return ok;
}

struct background_job type_conversion = {
	.name = "type-conversion",
	.run = convert_types,
	.visit = find_unconverted_mailbox,
	.has_work = is_unconverted,
	.visits_all = true,
};
