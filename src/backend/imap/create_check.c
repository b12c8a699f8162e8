/* create_check.c - goes up from the new name, level by level: each is looked for in the store, then at the directory,
 * until one is there. */
#include "create_check.h"

#include "access.h"
#include "answer.h"
#include "ask_directory.h"

struct checking {
	struct bytes internal, above; /* the level that is looked at; both in the command's arena */
	create_allowed_fn *allowed;
	bool is_there, is_seen; /* INTERNAL is here, and the user may know it */
};

/* What is there already stays as it is. So does the name of a user, which a login may have given in UTF-8. */
static struct bytes new_levels(const struct checking *c, bool has_parent)
{
	return bytes_from(c->internal, has_parent || names_is_user_root(c->above) ? c->above.n : 0);
}

/* ACL is that of the mailbox c->above, and lives in the command's arena; NULL: there is none. */
static enum cmd_step decide(struct session *s, struct command *cmd, struct checking *c, const struct bytes *acl)
{
	struct buffer own = { 0 }, owner = { 0 };
	struct bytes made;
	struct fault why;
	struct access_answer no = { "NOPERM", "you may not create it" };
	/* A user's INBOX and shared roots are an administrator's to make. */
	bool may = acl == NULL ? names_administers(&s->user.names, c->internal)
	                       : access_allows(cmd->c.verb, ACCESS_PARENT, mail_rights(&s->user, c->above, *acl), &no);

	/* Who could not make it is not told that one he may not see is there. */
	if (c->is_seen || (c->is_there && may))
		return answer_no(cmd, "ALREADYEXISTS", "there is a mailbox of that name");
	if (!may)
		return answer_no(cmd, no.code, no.text);
	/* An administrator restores names as they were. */
	if (!s->identity.is_admin && !names_is_canonical(new_levels(c, acl != NULL)))
		return answer_no(cmd, "CANNOT",
		                 "the name is not modified UTF-7 in its shortest form, or holds a control character");
	/* RENAME stays possible for administrators, since it restores deleted mailboxes. */
	if (acl != NULL && !mailbox_is_mail(*acl) && cmd->c.verb != IMAP_RENAME)
		return answer_no(cmd, "CANNOT", "the mailbox above it is not for mail");
	if (acl != NULL)
		return c->allowed(s, cmd, acl_entries(*acl));
	if (!names_check_new_owner(&s->user.names, c->internal, &why))
		return answer_no(cmd, "CANNOT", arena_str(&cmd->arena, bytes_of(why.what)));
	if (names_owner(&s->user.names, c->internal, &owner)) {
		acl_write_default(&own, buffer_bytes(&owner));
	} else {
		(void)backend_default_acl(s->backend->cfg, &own); /* the role has checked it */
	}
	made = arena_copy(&cmd->arena, buffer_bytes(&own));
	buffer_fini(&own);
	buffer_fini(&owner);
	return c->allowed(s, cmd, made);
}

static enum cmd_step go_up(struct session *s, struct command *cmd, struct checking *c);

static enum cmd_step found(struct session *s, struct command *cmd, const struct member_directory_request *r)
{
	struct bytes acl;

	if (!r->is_found)
		return go_up(s, cmd, cmd->state);
	acl = arena_copy(&cmd->arena, buffer_bytes(&r->found_acl));
	return decide(s, cmd, cmd->state, &acl);
}

/* Go on with the level above c->above. */
static enum cmd_step go_up(struct session *s, struct command *cmd, struct checking *c)
{
	struct bytes above = names_above(c->above), acl = BYTES_NONE;
	struct store_view *v;
	struct mailbox m;
	struct fault why;
	enum store_result result;

	if (above.n == 0)
		return decide(s, cmd, c, NULL);
	c->above = above;
	if ((v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	result = store_view_mailbox(v, c->above, &m, &why);
	if (result == STORE_OK)
		acl = arena_copy(&cmd->arena, m.acl);
	store_view_close(&v);
	if (result == STORE_FAILED)
		return answer_fault(s, cmd, &why);
	return result == STORE_OK ? decide(s, cmd, c, &acl) : ask_directory(s, MEMBER_FIND, c->above, found);
}

enum cmd_step create_check(struct session *s, struct command *cmd, struct bytes internal, create_allowed_fn *allowed)
{
	struct checking *c = arena_zalloc(&cmd->arena, sizeof(*c));
	struct store_view *v = session_view(s, cmd);
	struct mailbox m;
	struct fault why;
	enum store_result result;

	if (v == NULL)
		return CMD_DONE;
	if (s->identity.is_admin && names_is_deleted(internal, NULL, NULL)) {
		store_view_close(&v);
		return answer_no(cmd, "CANNOT", "names of that form are for deleted mailboxes");
	}
	*c = (struct checking){ .internal = internal, .above = internal, .allowed = allowed };
	result = store_view_mailbox(v, internal, &m, &why);
	c->is_there = result == STORE_OK;
	c->is_seen = c->is_there && mail_may(&s->user, MAY_LIST, internal, m.acl);
	store_view_close(&v);
	if (result == STORE_FAILED)
		return answer_fault(s, cmd, &why);
	cmd->state = c;
	return go_up(s, cmd, c);
}
