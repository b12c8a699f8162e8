/* mailbox_acl.c - changes an ACL, or one entry of it. While LDAP looks a name up, the change is retried from its start.
 */
#include "acl_words.h"
#include "chars.h"
#include "clock.h"
#include "mailbox_call.h"
#include "registry.h"
#include "user_name.h"

#define NAME_POLL_MS 20

struct acl_call {
	struct mailbox_call c;
	struct bytes identifier;
	enum acl_change how;
	acl_rights_t rights;
	uint64_t started_ms;
	struct timer *timer; /* while it waits for LDAP */
	bool has_reported_wait;
};

bool mail_acl_is_identifier(struct bytes identifier)
{
	return !chars_have_control(identifier) && identifier.n > 0 && identifier.n <= 255 &&
	       !bytes_equal_str(identifier, "-");
}

/* With virtual domains, users name others of their own domain without it, but ACLs have complete names. */
static bool is_relative_identifier(const struct names *n, struct bytes identifier)
{
	const struct bytes name = bytes_from(identifier, identifier.n > 0 && identifier.p[0] == '-');

	return n->virt && !n->is_admin && bytes_find(n->user, '@') < n->user.n && bytes_find(name, '@') == name.n &&
	       name.n > 0 && !bytes_equal_str(name, "anyone") && !bytes_equal_str(name, "anonymous") &&
	       !acl_is_group(name);
}

static struct bytes complete_identifier(const struct names *n, struct bytes identifier, struct arena *a)
{
	const struct bytes domain = bytes_from(n->user, bytes_rfind(n->user, '@'));

	if (!is_relative_identifier(n, identifier))
		return identifier;
	return bytes_of(arena_printf(a, "%.*s%.*s", BYTES_FMT(identifier), BYTES_FMT(domain)));
}

struct bytes mail_acl_shown_identifier(const struct mail_user *u, struct bytes stored, struct arena *a)
{
	const struct names *n = &u->names;

	if (!n->crosses_domains || n->default_domain == NULL || !is_relative_identifier(n, stored))
		return stored;
	return bytes_of(arena_printf(a, "%.*s@%s", BYTES_FMT(stored), n->default_domain));
}

acl_rights_t mail_acl_fixed_rights(const struct mail_user *u, struct bytes name, struct bytes identifier)
{
	struct buffer user = { 0 };
	struct arena a = { 0 };
	bool is_owner;

	names_stored_user(&u->names, complete_identifier(&u->names, identifier, &a), &user);
	is_owner = names_is_owner(&u->names, name, buffer_bytes(&user));
	buffer_fini(&user);
	arena_fini(&a);
	return is_owner ? ACL_OWNER : 0;
}

/* With `ldap_user_attribute`, an entry under any other name than the canonical one would apply to nobody. */
static enum name_lookup make_canonical(struct acl_call *x, struct bytes *identifier)
{
	struct mail_server *server = x->c.user->server;
	const struct bytes sign = bytes_sub(*identifier, 0, identifier->p[0] == '-');
	const struct bytes given = bytes_from(*identifier, sign.n);
	struct buffer name = { 0 }, spelled = { 0 };
	enum name_lookup result;

	if (user_name_is_acl_keyword(given))
		return NAME_LOOKUP_DONE;
	result = server->driver->canonical_name(server, given, clock_mono_ms() - x->started_ms, &name);
	if (result == NAME_LOOKUP_DONE && name.n > 0) {
		user_name_canonical(server->cfg, user_name_short(server->cfg, buffer_bytes(&name)), &spelled);
		*identifier = bytes_of(
			arena_printf(&x->c.call.arena, "%.*s%.*s", BYTES_FMT(sign), BYTES_FMT(buffer_bytes(&spelled))));
	}
	buffer_fini(&name);
	buffer_fini(&spelled);
	return result;
}

static bool commit_whole_acl(struct mailbox_call *c, struct bytes old_acl, struct bytes new_acl)
{
	struct mailbox_op *op;

	if (new_acl.n > MAILBOX_ACL_MAX)
		return mail_fail_limit(c->error, &(struct limit_hit){ "the mailbox's ACL has too many bytes", NULL,
		                                                      MAILBOX_ACL_MAX });
	op = mailbox_call_op(c);
	mailbox_op_set_acl(op, c->name, old_acl, new_acl);
	mailbox_op_start(op);
	return true;
}

static bool commit_acl(struct acl_call *x, struct bytes acl, struct bytes identifier)
{
	const struct config *cfg = x->c.user->server->cfg;
	const acl_rights_t old = acl_get_for(acl, cfg, identifier);
	struct buffer to = { 0 };
	bool fits;

	acl_set_for(&to, acl, cfg, identifier,
	            x->how == ACL_CHANGE_ADD      ? old | x->rights
	            : x->how == ACL_CHANGE_REMOVE ? old & ~x->rights
	                                          : x->rights);
	fits = commit_whole_acl(&x->c, acl, buffer_bytes(&to));
	buffer_fini(&to);
	return fits;
}

static bool find_acl(struct mailbox_call *c, struct bytes *acl_r)
{
	struct store_view *v = mail_call_view(&c->call);
	struct mailbox m;
	acl_rights_t rights;
	const bool is_found = v != NULL && mail_find(c->user, v, c->name, MAY_ADMINISTER, &m, &rights, c->error);

	*acl_r = is_found ? arena_copy(&c->call.arena, m.acl) : BYTES_NONE;
	store_view_close(&v);
	return is_found;
}

static void retry_acl_change(void *arg);

static bool change_acl(struct mailbox_call *c)
{
	struct acl_call *x = (struct acl_call *)c;
	const struct mail_server *server = c->user->server;
	const bool grants = x->rights != 0 && x->how != ACL_CHANGE_REMOVE;
	struct bytes acl, identifier;

	if (!mail_acl_is_identifier(x->identifier))
		return mail_fail(c->error, MAIL_CANNOT, "that identifier cannot be");
	if (c->user->client->is_repeated) /* the first attempt may have removed the user's right to do this */
		return mailbox_call_repeat(c, &(struct rename_pair){ .to = c->name }, 1);
	if (!find_acl(c, &acl))
		return false;
	identifier = complete_identifier(&c->user->names, x->identifier, &c->call.arena);
	if (grants && acl_is_unknown_group(server->names.groups, identifier))
		return registry_suits(REGISTRY_TO_REFUSE)
		               ? mail_fail(c->error, MAIL_CANNOT, ACL_NO_SUCH_GROUP)
		               : mail_unavailable(c->error, CAUSE_DIRECTORY,
		                                  "the groups are not known yet: try again later");
	/* An entry can always be removed by the name that it has. */
	if (!grants && acl_get_for(acl, server->cfg, identifier) != 0)
		return commit_acl(x, acl, identifier);
	switch (make_canonical(x, &identifier)) {
	case NAME_LOOKUP_WAITS:
		if (!x->has_reported_wait)
			client_report_wait(c->user->client, CAUSE_LOOKUP);
		x->has_reported_wait = true;
		x->timer = timer_new(c->user->client->shard->loop, retry_acl_change, x);
		timer_start(x->timer, NAME_POLL_MS, 0);
		return true;
	case NAME_LOOKUP_UNAVAILABLE:
		return mail_unavailable(c->error, CAUSE_LOOKUP,
		                        "the user's name cannot be looked up in LDAP: try again later");
	case NAME_LOOKUP_REFUSED:
		return mail_fail(c->error, MAIL_CANNOT, "LDAP has no single usable name for this user");
	case NAME_LOOKUP_DONE:
		break;
	}
	return commit_acl(x, acl, identifier);
}

static void retry_acl_change(void *arg)
{
	struct acl_call *x = arg;

	timer_free(&x->timer);
	mailbox_call_run(&x->c, change_acl);
}

void mail_set_acl(const struct mail_user *u, struct bytes name, struct bytes identifier, enum acl_change how,
                  acl_rights_t rights, mail_done_fn *done)
{
	struct acl_call *x = mailbox_call_new(sizeof(*x), u, name, done);

	x->identifier = arena_copy(&x->c.call.arena, identifier);
	x->how = how;
	x->rights = rights;
	x->started_ms = clock_mono_ms();
	mailbox_call_run(&x->c, change_acl);
}

struct acl_replacement {
	struct mailbox_call c;
	struct bytes old_acl, new_acl;
};

static bool replace_acl(struct mailbox_call *c)
{
	const struct acl_replacement *x = (struct acl_replacement *)c;
	struct bytes acl;

	if (c->user->client->is_repeated)
		return mailbox_call_repeat(c, &(struct rename_pair){ .to = c->name }, 1);
	return find_acl(c, &acl) && commit_whole_acl(c, x->old_acl, x->new_acl);
}

void mail_replace_acl(const struct mail_user *u, struct bytes name, struct bytes old_acl, struct bytes new_acl,
                      mail_done_fn *done)
{
	struct acl_replacement *x = mailbox_call_new(sizeof(*x), u, name, done);

	x->old_acl = arena_copy(&x->c.call.arena, old_acl);
	x->new_acl = arena_copy(&x->c.call.arena, new_acl);
	mailbox_call_run(&x->c, replace_acl);
}
