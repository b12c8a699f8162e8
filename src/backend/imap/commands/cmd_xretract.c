/* XRETRACT mailbox set "uidvalidity" "mailboxid": a frontend removes the messages that a failed COPY, MOVE or REPLACE
 * has added. The user needs no right to expunge, since the messages should never have been there. */
#include <string.h>

#include "answer.h"
#include "clock.h"
#include "dispatch.h"
#include "policy.h"
#include "view_find.h"
#include "view_others.h"

#define RETRACTABLE_S 600

/* The mailbox NAME, or the one with ID if it has been renamed; an empty ID is not known. 0: there is none. */
static mailbox_id_t find_copies(const struct session *s, struct store_view *v, struct bytes name, uint64_t uidvalidity,
                                struct bytes id, struct arena *a)
{
	struct found_mailboxes found;
	struct mailbox m;

	if (store_view_mailbox(v, name, &m, NULL) == STORE_OK && m.uidvalidity == uidvalidity &&
	    (id.n == 0 || mail_mailbox_has_id(s->user.server, &m, id)))
		return m.id;
	if (id.n == 0)
		return 0;
	found = store_view_find_mailboxid(v, id, a);
	for (size_t i = 0; i < found.count; i++) {
		if (store_view_mailbox_by_id(v, found.ids[i], &m, NULL) == STORE_OK && !names_is_stale(m.name, NULL) &&
		    m.uidvalidity == uidvalidity && mail_mailbox_has_id(s->user.server, &m, id))
			return m.id;
	}
	return 0;
}

/* One of `frontend_accounts` is not trusted. The messages from FIRST_UID on must be such as its user could have just
 * added, or could remove anyway. */
static bool may_retract(const struct session *s, struct store_view *v, mailbox_id_t mailbox, uint32_t first_uid)
{
	struct view_messages messages;
	struct message oldest;
	struct mailbox m;
	bool is_recent;

	if (!auth_needs_tickets(s->backend->cfg, bytes_of(s->identity.authcid)))
		return true;
	if (store_view_mailbox_by_id(v, mailbox, &m, NULL) != STORE_OK)
		return false;
	store_view_messages(v, mailbox, first_uid, &messages);
	is_recent = view_messages_next(&messages, &oldest) ? oldest.savedate >= clock_wall_s() - RETRACTABLE_S
	                                                   : !store_view_has_failed(v);
	view_messages_end(&messages);
	return mail_may(&s->user, MAY_TAKE, m.name, m.acl) ||
	       (is_recent && mail_may(&s->user, MAY_INSERT, m.name, m.acl));
}

static void retracted(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	session_resume(s, answer_result(s, s->cmd, sub));
}

enum cmd_step cmd_xretract(struct session *s, struct command *cmd)
{
	struct seqset *set = &cmd->c.set;
	struct submission *sub;
	struct uid_range *uids;
	struct store_view *v;
	struct bytes name;
	uint64_t uidvalidity;
	mailbox_id_t mailbox;
	size_t count = 0;

	if (!s->identity.is_proxy)
		return answer_bad(cmd, "only frontends may");
	if (cmd->c.word_count != 2 || !bytes_to_u64(cmd->c.words[0], UINT32_MAX, &uidvalidity) || set->has_star ||
	    set->is_saved)
		return answer_bad(cmd, "expected UIDs, a UIDVALIDITY and a MAILBOXID");
	if (!session_name(s, cmd, cmd->c.mailbox, &name) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	mailbox = find_copies(s, v, name, uidvalidity, cmd->c.words[1], &cmd->arena);
	seqset_resolve(set, UINT32_MAX);
	if (mailbox != 0 && !may_retract(s, v, mailbox, set->ranges[0].first))
		mailbox = 0;
	store_view_close(&v);
	if (mailbox == 0)
		return answer_store_result(s, cmd, STORE_NO_MAILBOX);
	sub = submission_new(&s->client);
	uids = arena_array(&sub->arena, set->count, sizeof(*uids));
	for (size_t i = 0; i < set->count; i++) {
		uids[i] = (struct uid_range){ set->ranges[i].first, set->ranges[i].last };
		count += (size_t)(uids[i].last - uids[i].first) + 1;
	}
	sub->intent = (struct intent){
		.op = INTENT_EXPUNGE,
		.expunge = { .mailbox = mailbox, .uids = uids, .uid_count = set->count, .most = count }
	};
	client_submit(&s->client, sub, retracted);
	return CMD_WANT_COMMIT;
}
