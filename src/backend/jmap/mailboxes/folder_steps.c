/* folder_steps.c - passes the arguments of a change from the call's thread to the loop. */
#include "folder_steps.h"

#include "mail_mailbox.h"

#define SUBSCRIPTIONS_PER_RUN 256

struct folder_step_arguments {
	struct bytes name, first, second;
	const struct mail_entry *entries;
	size_t count;
};

static bool run_folder_step(struct call *c, unsigned object, enum folder_action action, mail_step_fn *start,
                            struct folder_step_arguments arguments)
{
	return jmap_change(c, (struct call_place){ object, action }, start, &arguments) != NULL;
}

static void start_folder_create(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_step_arguments *a = s->arg;
	const struct mail_new_mailbox m = { .name = a->name,
		                            .special_use = a->first,
		                            .partition = PARTITION_NONE,
		                            .tree = SHOWN_BESIDE_INBOX,
		                            .may_precede_record = true };

	mail_create(u, &m, done);
}

bool folder_step_create(struct call *c, unsigned object, struct bytes name, struct bytes special_use)
{
	return run_folder_step(c, object, FOLDER_SET_NAME, start_folder_create,
	                       (struct folder_step_arguments){ .name = name, .first = special_use });
}

mailbox_id_t folder_step_created(struct call *c, unsigned object)
{
	struct intent repetition = { .op = INTENT_DELETE, .only_repeats = true };
	struct mail_step *s = call_step(c, (struct call_place){ object, FOLDER_SET_NAME }, mail_step_submit,
	                                &repetition);

	return mail_task_run(&c->task, &s, 1) ? s->answer.mailbox : 0;
}

static void start_folder_rename(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_step_arguments *a = s->arg;

	mail_rename(u, a->name, a->first, done);
}

bool folder_step_rename(struct call *c, unsigned object, struct bytes from, struct bytes to)
{
	return run_folder_step(c, object, FOLDER_SET_NAME, start_folder_rename,
	                       (struct folder_step_arguments){ .name = from, .first = to });
}

static void start_folder_delete(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_step_arguments *a = s->arg;

	mail_delete(u, a->name, done);
}

bool folder_step_delete(struct call *c, unsigned object, struct bytes name)
{
	return run_folder_step(c, object, FOLDER_SET_NAME, start_folder_delete,
	                       (struct folder_step_arguments){ .name = name });
}

static void start_folder_entries(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_step_arguments *a = s->arg;

	mail_metadata_set(u, a->name, a->entries, a->count, done);
}

bool folder_step_entries(struct call *c, struct call_place place, struct bytes name, const struct mail_entry *entries,
                         size_t count)
{
	return count == 0 || call_was_done(c, place) ||
	       run_folder_step(c, place.object, (enum folder_action)place.action, start_folder_entries,
	                       (struct folder_step_arguments){ .name = name, .entries = entries, .count = count });
}

static void start_folder_acl(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_step_arguments *a = s->arg;

	mail_replace_acl(u, a->name, a->first, a->second, done);
}

bool folder_step_acl(struct call *c, unsigned object, struct bytes name, struct bytes old_acl, struct bytes new_acl)
{
	return run_folder_step(c, object, FOLDER_SET_ACL, start_folder_acl,
	                       (struct folder_step_arguments){ .name = name, .first = old_acl, .second = new_acl });
}

static void start_folder_subscribe(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct folder_subscription *change = s->arg;

	mail_subscribe(u, change->name, change->subscribes, done);
}

/* COUNT is at most SUBSCRIPTIONS_PER_RUN. */
static bool subscribe_together(struct call *c, struct folder_subscription *changes, size_t count)
{
	struct mail_step *steps[SUBSCRIPTIONS_PER_RUN];
	struct arena a = { 0 };
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		steps[i] = arena_zalloc(&a, sizeof(*steps[i]));
		steps[i]->start = start_folder_subscribe;
		steps[i]->arg = &changes[i];
	}
	(void)mail_task_run(&c->task, steps, count);
	for (size_t i = 0; ok && i < count; i++)
		ok = steps[i]->error.code == MAIL_OK || jmap_refuse_with(c, &steps[i]->error);
	arena_fini(&a);
	return ok;
}

bool folder_step_subscribe(struct call *c, struct folder_subscription *changes, size_t count)
{
	for (size_t at = 0; at < count; at += SUBSCRIPTIONS_PER_RUN) {
		if (!subscribe_together(c, changes + at,
		                        count - at < SUBSCRIPTIONS_PER_RUN ? count - at : SUBSCRIPTIONS_PER_RUN))
			return false;
	}
	return true;
}
