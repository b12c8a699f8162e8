/* imap_parse_quota.c - SETQUOTA's list (RFC 9208 section 7). */
#include "imap_parse_private.h"

static bool is_named(const struct imap_command *cmd, struct bytes resource)
{
	for (size_t i = 0; i < cmd->setting_count; i++) {
		if (bytes_equal_nocase(cmd->settings[i].resource, resource))
			return true;
	}
	return false;
}

/* cyradm misplaces a blank when it sends several: "(MESSAGE 5STORAGE 10 )". */
static bool has_another_limit(struct imap_parser *p)
{
	bool has_blank = cursor_take(&p->c, ' ');

	if (p->cmd->setting_count == 1)
		return has_blank || (!cursor_at_end(&p->c) && ascii_is_alpha(p->c.p[0]));
	return has_blank && cursor_peek(&p->c) != ')';
}

/* Cyrus accepts -1 for no limit. */
static bool take_limit(struct imap_parser *p, struct quota_setting *q)
{
	q->is_unlimited = cursor_take(&p->c, '-');
	if (!imap_take_number(&p->c, INT64_MAX, &q->limit, p->why))
		return false;
	return !q->is_unlimited || q->limit == 1 ||
	       fault_set(p->why, FAULT_CLIENT, "the only negative limit is -1, which means no limit");
}

bool imap_parse_setquota(struct imap_parser *p)
{
	struct imap_command *cmd = p->cmd;
	struct quota_setting q;

	if (!cursor_take(&p->c, '('))
		return imap_expected(&p->c, "a list of limits", p->why);
	if (cursor_take(&p->c, ')'))
		return true;
	cmd->settings = arena_array(p->a, QUOTA_SETTINGS_MAX, sizeof(*cmd->settings));
	do {
		if (!imap_take_atom(&p->c, &q.resource, p->why) || !imap_take_space(&p->c, p->why) ||
		    !take_limit(p, &q))
			return false;
		if (is_named(cmd, q.resource))
			return fault_set(p->why, FAULT_CLIENT, "two limits of one resource");
		if (cmd->setting_count == QUOTA_SETTINGS_MAX)
			return fault_set(p->why, FAULT_LIMIT, "more than %d limits", QUOTA_SETTINGS_MAX);
		cmd->settings[cmd->setting_count++] = q;
	} while (has_another_limit(p));
	return cursor_take(&p->c, ')') || imap_expected(&p->c, "the end of the limits", p->why);
}
