/* event_script.c - the session decides whether a change is an event, because a writer sees one partition only, and
 * the server's entry may be on another. */
#include "event_script.h"

#include "answer.h"
#include "managesieve_front.h"
#include "metadata_pattern.h"
#include "policy.h"
#include "scripts.h"

static enum store_result read_script_entry(struct store_view *v, mailbox_id_t mailbox, struct bytes *value_r)
{
	const struct attribute of = { .name = BYTES_LIT(METADATA_EVENT_SCRIPT) };
	struct fault why;

	return store_view_attribute(v, mailbox, &of, value_r, &why);
}

struct event_script event_script_of(struct backend *b, struct store_view *v, const struct mailbox *m)
{
	struct event_script script = { .is_global = false };
	enum store_result result = read_script_entry(v, m->id, &script.name);
	size_t offset;

	if (result == STORE_NO_MAILBOX) {
		result = read_script_entry(v, 0, &script.name);
		script.is_global = script.is_inherited = true;
	}
	if (result != STORE_OK || !sieve_extensions_have(scripts_config(b)->extensions, "imapsieve"))
		return (struct event_script){ .name = BYTES_NONE };
	script.is_global = script.is_global || names_owner_level(m->name, &offset).n == 0;
	return script;
}

/* Imports and restores log in at the backend as an administrator, and bring mail that has been filtered before. */
static bool causes_events(const struct session *s)
{
	return s->client.cause != CAUSE_NONE && !s->identity.is_admin &&
	       (s->identity.is_proxy || bytes_equal_str(bytes_of(s->identity.authcid), s->identity.user) ||
	        !auth_is_admin(s->backend->cfg, bytes_of(s->identity.authcid)));
}

static bool find_event_mailbox(struct store_view *v, const struct intent *in, struct mailbox *m_r)
{
	struct fault why;

	if (in->op == INTENT_STORE)
		return store_view_mailbox_by_id(v, in->store.mailbox, m_r, &why) == STORE_OK;
	return store_view_mailbox(v,
	                          in->op == INTENT_APPEND  ? in->append.targets[0].mailbox
	                          : in->op == INTENT_PLACE ? in->place.target
	                                                   : in->copy.target,
	                          m_r, &why) == STORE_OK;
}

void event_script_mark(struct session *s, const struct command *cmd, struct submission *sub)
{
	const bool is_copy = cmd->c.verb == IMAP_COPY || cmd->c.verb == IMAP_MOVE || s->client.cause == CAUSE_COPY;
	struct mailbox m;
	struct fault why;
	struct store_view *v = backend_view(s->backend, &why);

	if (v != NULL && find_event_mailbox(v, &sub->intent, &m) && event_script_of(s->backend, v, &m).name.n > 0 &&
	    causes_events(s))
		sub->intent.event = (struct intent_event){
			.cause = sub->intent.op == INTENT_STORE ? EVENT_FLAG
			         : is_copy                      ? EVENT_COPY
			                                        : EVENT_APPEND,
			.user = arena_copy(&sub->arena, bytes_of(s->identity.user)),
		};
	store_view_close(&v);
}

static bool may_choose_script(const struct session *s, struct bytes internal)
{
	return s->identity.is_admin || names_administers(&s->user.names, internal) ||
	       names_is_owner(&s->user.names, internal, bytes_of(s->identity.user));
}

bool event_script_allows_entries(struct session *s, struct command *cmd, struct bytes internal)
{
	if (internal.n == 0 || metadata_event_script(&cmd->c) == NULL || may_choose_script(s, internal))
		return true;
	(void)answer_no(cmd, "NOPERM", "only the owner and administrators may change " METADATA_EVENT_SCRIPT);
	return false;
}

bool event_script_allows_rename(struct session *s, struct command *cmd, const struct rename_pair *pairs, size_t count)
{
	struct store_view *v;
	bool is_allowed = true;

	if (count == 0 || names_same_owner(pairs[0].from, pairs[0].to) || s->identity.is_admin ||
	    names_administers(&s->user.names, pairs[0].to))
		return true;
	if ((v = session_view(s, cmd)) == NULL)
		return false;
	for (size_t i = 0; is_allowed && i < count; i++) {
		struct bytes name;
		struct mailbox m;
		struct fault why;

		is_allowed = store_view_mailbox(v, pairs[i].from, &m, &why) != STORE_OK ||
		             read_script_entry(v, m.id, &name) == STORE_NO_MAILBOX;
	}
	store_view_close(&v);
	if (!is_allowed)
		(void)answer_no(cmd, "NOPERM",
		                "a mailbox with " METADATA_EVENT_SCRIPT
		                " cannot get another owner: remove the entry first");
	return is_allowed;
}

void event_script_capability(const struct session *s, struct buffer *to)
{
	const struct backend *b = s->backend;

	if (!sieve_extensions_have(scripts_config(b)->extensions, "imapsieve"))
		return;
	if (store_set_level(b->stores) >= STORE_LEVEL_EVENTS)
		managesieve_add_imap_capability(to, b->cfg, s->client.conn);
	else if (s->identity.is_proxy && config_string(b->cfg, "sieve_listen") != NULL)
		buffer_add_str(to, " XUPGRADING");
}
