/* hidden_mailbox.c - the directory knows these mailboxes like any other, so they are moved, renamed and deleted with
 * their account. */
#include "hidden_mailbox.h"

#include "arena_grow.h"
#include "import.h"
#include "mailbox_op.h"

struct hidden_creation {
	struct bytes name;
	enum mailbox_type type;
	struct attribute_changes mark;
};

/* A master of version 0.3.0 turns a mailbox with a type into a mail folder unless its messages came from Cyrus. This
 * attribute says that all of them did. */
static struct attribute_changes mark_as_imported(struct arena *a)
{
	struct attribute_change *mark = arena_alloc(a, sizeof(*mark));

	*mark = (struct attribute_change){ .user = BYTES_LIT(IMPORT_USER),
		                           .name = BYTES_LIT(IMPORT_LAST_UID),
		                           .value = bytes_of(arena_printf(a, "%u", IMPORT_UID_MAX)),
		                           .is_set = true };
	return (struct attribute_changes){ .at = mark, .count = 1 };
}

struct bytes hidden_mailbox_name(struct bytes root, enum mailbox_type type, struct arena *a)
{
	return bytes_of(arena_printf(a, "%.*s%.*s", BYTES_FMT(root), BYTES_FMT(hidden_suffix(type))));
}

enum store_result hidden_mailbox_find(struct store_view *v, struct bytes root, enum mailbox_type type,
                                      struct mailbox *m_r, struct fault *why)
{
	struct arena a = { 0 };
	const enum store_result result = store_view_mailbox(v, hidden_mailbox_name(root, type, &a), m_r, why);

	arena_fini(&a);
	return result == STORE_OK && mailbox_type_of(m_r->acl) != type ? STORE_NO_MAILBOX : result;
}

static void end_hidden_op(const struct mailbox_op *op, void *step)
{
	struct mail_error e;

	mail_step_end(step, mailbox_op_succeeded(op, &e) ? NULL : &e);
}

static void start_hidden_creation(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	static const struct quota_limits no_limits;
	const struct hidden_creation *x = s->arg;
	struct mailbox_op *op = mailbox_op_new(u->client, end_hidden_op, s);
	struct buffer acl = { 0 };

	acl_write_typed(&acl, x->type, BYTES_NONE);
	mailbox_op_also_create(op, x->name, buffer_bytes(&acl), &x->mark, false, BYTES_NONE);
	op->intents[0].create.limits = &no_limits;
	buffer_fini(&acl);
	mailbox_op_start(op);
}

static void start_hidden_deletion(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	struct mailbox_op *op = mailbox_op_new(u->client, end_hidden_op, s);

	op->keeps_nothing = true;
	mailbox_op_delete(op, s->arg, 1);
	mailbox_op_start(op);
}

static bool run_hidden_step(struct mail_task *t, mail_step_fn *start, void *arg, struct mail_error *e)
{
	struct mail_step step = { .start = start, .arg = arg };
	const bool ok = mail_task_run(t, &(struct mail_step *){ &step }, 1);

	*e = step.error;
	return ok;
}

/* *ID_R is 0 if the mailbox does not exist. */
static bool examine_hidden(struct mail_task *t, const struct hidden_creation *x, mailbox_id_t *id_r, bool *is_root_r,
                           struct mail_error *e)
{
	struct fault why;
	struct store_view *v = mail_view(&t->user, &why);
	struct mailbox m;
	struct quota q;
	const enum store_result result = v != NULL ? store_view_mailbox(v, x->name, &m, &why) : STORE_FAILED;
	const bool is_folder = result == STORE_OK && mailbox_type_of(m.acl) != x->type;

	*id_r = result == STORE_OK ? m.id : 0;
	*is_root_r = result == STORE_OK && store_view_quota(v, x->name, &q, &why) == STORE_OK;
	store_view_close(&v);
	if (is_folder)
		return mail_fail(e, MAIL_CANNOT, "JMAP needs the name of the folder \"%.*s\": rename that folder",
		                 BYTES_FMT(bytes_from(hidden_suffix(x->type), 1)));
	return result != STORE_FAILED || mail_fail_with(e, &why);
}

bool hidden_mailbox_ensure(struct mail_task *t, struct bytes root, enum mailbox_type type, mailbox_id_t *id_r,
                           struct mail_error *e)
{
	struct hidden_creation x = { hidden_mailbox_name(root, type, &t->arena), type, mark_as_imported(&t->arena) };
	struct intent mark = { .op = INTENT_ATTRIBUTE,
		               .attribute = { .name = x.name, .changes = x.mark, .only_new = true } };
	struct intent make_root = { .op = INTENT_SET_QUOTA, .set_quota.name = x.name };
	bool is_root;

	if (!examine_hidden(t, &x, id_r, &is_root, e))
		return false;
	if (*id_r == 0) {
		/* EXISTS: another call was faster. */
		if ((!run_hidden_step(t, start_hidden_creation, &x, e) && e->code != MAIL_EXISTS) ||
		    !examine_hidden(t, &x, id_r, &is_root, e))
			return false;
		if (*id_r == 0)
			return mail_fail(e, MAIL_IN_USE, "the account is being changed, try again");
	}
	/* It has come from Cyrus or from a backup if it is no quota root. */
	return is_root ||
	       (run_hidden_step(t, mail_step_submit, &mark, e) && run_hidden_step(t, mail_step_submit, &make_root, e));
}

bool hidden_mailbox_delete(struct mail_task *t, struct bytes name, struct mail_error *e)
{
	return run_hidden_step(t, start_hidden_deletion, &name, e);
}

size_t hidden_mailbox_orphans(struct store_view *v, struct bytes name, struct arena *a, struct bytes **names_r)
{
	const struct bytes top = names_top(name);
	size_t count = 0, cap = 0;
	bool are_orphans = true;
	struct view_names it;
	struct mailbox m;
	mailbox_id_t id;

	*names_r = NULL;
	if (names_is_user_root(top) || names_is_deleted(name, NULL, NULL) ||
	    store_view_mailbox(v, top, &m, NULL) != STORE_NO_MAILBOX)
		return 0;
	store_view_names(v, bytes_of(arena_printf(a, "%.*s.", BYTES_FMT(top))), &it);
	while (are_orphans && view_names_next(&it, &name, &id)) {
		if (!names_is_below(name, top))
			continue;
		are_orphans = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && hidden_is_mailbox(name, m.acl);
		*names_r = arena_grow(a, *names_r, count, &cap, sizeof(**names_r));
		(*names_r)[count++] = arena_copy(a, name);
	}
	view_names_end(&it);
	return are_orphans ? count : 0;
}
