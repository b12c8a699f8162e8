/* collection_mailbox.c - creates and deletes collections, and sets their ACLs, here and at the directory. */
#include "collection_private.h"
#include "mailbox_call.h"

#define PROVIDED_MAX 4

struct new_collection {
	struct bytes name, acl;
	struct attribute_changes attributes;
};

struct provision {
	struct new_collection missing[PROVIDED_MAX]; /* the home is first */
	size_t count;
	struct attribute_change label; /* of the default collection */
	struct bytes last;             /* the name that was examined last */
};

/* A change of one collection. The call of the mail layer borrows it from the task. */
struct collection_change {
	struct new_collection to;
	struct bytes old_name, old_acl;
	mailbox_step_fn *begin;
};

struct collection_call {
	struct mailbox_call c;
	const struct collection_change *change;
};

static struct bytes typed_acl(enum mailbox_type type, struct bytes entries, struct arena *a)
{
	struct buffer acl = { 0 };

	acl_write_typed(&acl, type, entries);
	return arena_adopt(a, &acl);
}

static struct bytes first_collection_acl(struct mail_task *t, struct bytes name, enum mailbox_type type,
                                         acl_rights_t of_anyone)
{
	struct buffer owner = { 0 }, own = { 0 }, all = { 0 };
	struct bytes acl;

	if (names_owner(&t->user.names, name, &owner))
		acl_set(&own, BYTES_NONE, buffer_bytes(&owner), type == MAILBOX_CALENDAR ? COLLECTION_ALL : ACL_ALL);
	acl_set(&all, buffer_bytes(&own), BYTES_LIT("anyone"), type == MAILBOX_CALENDAR ? of_anyone : 0);
	acl = typed_acl(type, buffer_bytes(&all), &t->arena);
	buffer_fini(&owner);
	buffer_fini(&own);
	buffer_fini(&all);
	return acl;
}

/* ---- the collections that every user has ---- */

/* Add NAME to P if it is missing. False: a mail folder has the name. */
static bool plan_collection(struct mail_task *t, struct store_view *v, struct bytes name, enum mailbox_type type,
                            acl_rights_t of_anyone, struct attribute_changes attributes, struct provision *p)
{
	struct mailbox m;

	p->last = name;
	if (store_view_mailbox(v, name, &m, NULL) == STORE_OK)
		return mailbox_type_of(m.acl) == type;
	p->missing[p->count++] = (struct new_collection){ name, first_collection_acl(t, name, type, of_anyone),
		                                          attributes };
	return true;
}

static bool plan_home(struct mail_task *t, struct store_view *v, struct bytes root, enum mailbox_type type,
                      struct provision *p)
{
	const acl_rights_t scheduling = COLLECTION_FREE_BUSY | COLLECTION_INVITE | COLLECTION_REPLY;
	const struct attribute_changes none = { 0 };
	struct arena *a = &t->arena;

	if (!plan_collection(t, v, dav_home_name(root, type, a), type, COLLECTION_FREE_BUSY, none, p))
		return false;
	if (p->count > 0) {
		const struct bytes label = bytes_of(type == MAILBOX_CALENDAR ? "Calendar" : "Contacts");

		p->label = collection_property_change(BYTES_NONE, NS_DAV, "displayname", &label, a);
		(void)plan_collection(t, v, dav_collection_name(root, type, DAV_DEFAULT, a), type, COLLECTION_FREE_BUSY,
		                      (struct attribute_changes){ .at = &p->label, .count = 1 }, p);
	}
	return type != MAILBOX_CALENDAR ||
	       (plan_collection(t, v, dav_collection_name(root, type, DAV_INBOX, a), type, scheduling, none, p) &&
	        plan_collection(t, v, dav_collection_name(root, type, DAV_OUTBOX, a), type, 0, none, p));
}

static bool plan_provision(struct mail_task *t, struct bytes root, enum mailbox_type type, struct provision *p,
                           struct mail_error *e)
{
	struct fault why;
	struct store_view *v = store_set_view(t->user.server->stores, &why);
	struct mailbox inbox;
	bool ok;

	p->count = 0;
	if (v == NULL)
		return mail_fail_with(e, &why);
	if (!names_is_user_root(root) || store_view_mailbox(v, root, &inbox, &why) != STORE_OK)
		ok = mail_fail(e, MAIL_NO_MAILBOX, "the user has no INBOX");
	else
		ok = plan_home(t, v, root, type, p) ||
		     mail_fail(e, MAIL_CANNOT, "DAV needs the name of the mail folder \"%.*s\": rename that folder",
		               BYTES_FMT(bytes_from(p->last, root.n + 1)));
	return collection_close_view(&v, e) && ok;
}

static void end_provision(const struct mailbox_op *op, void *step)
{
	struct mail_error e;

	mail_step_end(step, mailbox_op_succeeded(op, &e) ? NULL : &e);
}

static void start_provision(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct provision *p = s->arg;
	struct mailbox_op *op = mailbox_op_new(u->client, end_provision, s);

	for (const struct new_collection *c = p->missing; c < p->missing + p->count; c++)
		mailbox_op_also_create(op, c->name, c->acl, &c->attributes, false, BYTES_NONE);
	for (size_t i = 0; i < op->intent_count; i++)
		op->intents[i].ignores_quota = true;
	mailbox_op_start(op);
}

bool collection_provide(struct mail_task *t, struct bytes root, enum mailbox_type type, struct mail_error *e)
{
	struct provision p;
	struct mail_step step = { .start = start_provision, .arg = &p };
	struct collection_lock *lock;
	bool ok = plan_provision(t, root, type, &p, e);

	if (!ok || p.count == 0)
		return ok;
	/* The home has a lock of its own, because the task may hold that of another tree. */
	lock = collection_lock(t, dav_home_name(root, type, &t->arena));
	ok = plan_provision(t, root, type, &p, e) && (p.count == 0 || collection_run(t, &step, e));
	collection_unlock(&lock);
	return ok;
}

/* ---- changes of one collection ---- */

static void start_collection_change(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	const struct collection_change *change = s->arg;
	struct collection_call *call = mailbox_call_new(sizeof(*call), u, change->to.name, done);

	call->change = change;
	mailbox_call_run(&call->c, change->begin);
}

static bool change_collection(struct mail_task *t, struct collection_change *change,
                              const struct operation_id *operation, struct mail_error *e)
{
	struct mail_step step = { .start = start_collection_change, .arg = change };

	if (operation != NULL)
		step.operation = *operation;
	return collection_operation_is_done(t, operation, &step.is_repeated, e) && collection_run(t, &step, e);
}

static bool may_create_collection(struct mailbox_call *c, enum mailbox_type type)
{
	struct store_view *v = mail_call_view(&c->call);
	struct mailbox m;
	bool may;

	if (v == NULL)
		return false;
	if (store_view_mailbox(v, c->name, &m, NULL) == STORE_OK)
		may = mail_fail(c->error, MAIL_EXISTS, "there is a collection of that name");
	else
		may = (store_view_mailbox(v, names_above(c->name), &m, NULL) == STORE_OK &&
		       mailbox_type_of(m.acl) == type) ||
		      mail_fail(c->error, MAIL_NO_MAILBOX, "there is no such home");
	return collection_close_view(&v, c->error) && may;
}

static bool begin_collection_creation(struct mailbox_call *c)
{
	const struct new_collection *to = &((struct collection_call *)c)->change->to;
	struct mailbox_op *op;

	if (c->user->client->is_repeated && mailbox_was_created_last(c->user))
		return mailbox_call_repeat_creation(c, true);
	if (!may_create_collection(c, mailbox_type_of(to->acl)))
		return false;
	op = mailbox_call_op(c);
	op->may_precede_record = true;
	mailbox_op_create(op, c->name, to->acl, &to->attributes);
	mailbox_op_start(op);
	return true;
}

bool collection_create(struct mail_task *t, struct bytes name, struct attribute_changes attributes,
                       const struct operation_id *operation, struct mail_error *e)
{
	struct collection_change change = { .begin = begin_collection_creation };
	enum mailbox_type type;

	if (!dav_is_collection(name, &type))
		return mail_fail(e, MAIL_CANNOT, "a collection can only be created directly in a home");
	change.to = (struct new_collection){ name, first_collection_acl(t, name, type, COLLECTION_FREE_BUSY),
		                             attributes };
	return change_collection(t, &change, operation, e);
}

static bool begin_collection_deletion(struct mailbox_call *c)
{
	struct mailbox_op *op;

	if (c->user->client->is_repeated)
		return mailbox_call_repeat(c, &(struct rename_pair){ .from = c->name }, 1);
	op = mailbox_call_op(c);
	mailbox_op_delete(op, &c->name, 1);
	mailbox_op_start(op);
	return true;
}

/* Phones cannot create an address book. */
static bool check_address_book_remains(struct mail_task *t, const struct collection *c, struct mail_error *e)
{
	const struct bytes root = names_top(c->mailbox.name);
	struct collection *all;
	size_t count;

	if (c->type != MAILBOX_ADDRESSBOOK || !names_is_user_root(root))
		return true;
	return collection_list(t, root, c->type, &all, &count, e) &&
	       (count > 1 ||
	        mail_fail(e, MAIL_CANNOT, "the last address book cannot be deleted; create another first"));
}

bool collection_delete(struct mail_task *t, const struct collection *c, const struct operation_id *operation,
                       struct mail_error *e)
{
	struct collection_change change = { .to.name = c->mailbox.name, .begin = begin_collection_deletion };
	struct collection_lock *lock = collection_lock(t, names_top(c->mailbox.name));
	bool is_done;
	const bool ok = collection_operation_is_done(t, operation, &is_done, e) &&
	                (is_done || (check_address_book_remains(t, c, e) && collection_move_jobs(t, c, e))) &&
	                change_collection(t, &change, operation, e);

	collection_unlock(&lock);
	return ok;
}

static bool begin_collection_renaming(struct mailbox_call *c)
{
	const struct collection_change *change = ((struct collection_call *)c)->change;
	const struct rename_pair pair = { .from = change->old_name, .to = c->name };
	struct mailbox_op *op;

	if (c->user->client->is_repeated)
		return mailbox_call_repeat(c, &pair, 1);
	op = mailbox_call_op(c);
	mailbox_op_rename(op, &pair, &change->to.acl, 1);
	mailbox_op_start(op);
	return true;
}

bool collection_rename(struct mail_task *t, struct bytes from, struct bytes to, const struct operation_id *operation,
                       struct mail_error *e)
{
	struct collection_change change = { .to.name = to, .old_name = from, .begin = begin_collection_renaming };
	struct collection c = { 0 };
	bool is_done;

	if (!collection_operation_is_done(t, operation, &is_done, e) ||
	    (!is_done && !(collection_find(t, from, &c, e) && collection_move_jobs(t, &c, e))))
		return false;
	change.to.acl = c.mailbox.acl;
	return change_collection(t, &change, operation, e);
}

static bool begin_collection_acl(struct mailbox_call *c)
{
	const struct collection_change *change = ((struct collection_call *)c)->change;
	struct mailbox_op *op;

	if (c->user->client->is_repeated)
		return mailbox_call_repeat(c, &(struct rename_pair){ .to = c->name }, 1);
	op = mailbox_call_op(c);
	mailbox_op_set_acl(op, c->name, change->old_acl, change->to.acl);
	mailbox_op_start(op);
	return true;
}

bool collection_set_acl(struct mail_task *t, const struct collection *c, struct bytes entries,
                        const struct operation_id *operation, struct mail_error *e)
{
	struct collection_change change = { .to = { c->mailbox.name, typed_acl(c->type, entries, &t->arena), { 0 } },
		                            .old_acl = c->mailbox.acl,
		                            .begin = begin_collection_acl };

	if (change.to.acl.n > MAILBOX_ACL_MAX)
		return mail_fail_limit(e, &(struct limit_hit){ "the ACL has too many bytes", NULL, MAILBOX_ACL_MAX });
	return change_collection(t, &change, operation, e);
}
