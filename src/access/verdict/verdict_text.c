/* verdict_text.c - puts a verdict into words, for the trace and for `roost rule test`. */
#include "attachment_kinds.h"
#include "mail_verdict.h"

const char *mail_outcome_name(enum mail_outcome outcome)
{
	static const char *const names[] = {
		[MAIL_ACCEPTED] = "accept", [MAIL_JUNK] = "junk", [MAIL_REFUSED] = "refuse"
	};

	return names[outcome];
}

struct bytes cited_rule_scope(const struct cited_rule *rule)
{
	if (rule->is_of_user)
		return BYTES_LIT("user");
	return bytes_equal_str(rule->owner, SITE_SCOPE) ? BYTES_LIT("site") : rule->owner;
}

static void add_rule_owner(struct buffer *to, const struct cited_rule *rule)
{
	if (rule->is_of_user)
		buffer_add(to, rule->owner);
	else if (bytes_equal_str(rule->owner, SITE_SCOPE))
		buffer_add_str(to, "the site");
	else
		buffer_addf(to, "the domain %.*s", BYTES_FMT(rule->owner));
}

static void add_sender_rule(struct buffer *to, const struct cited_rule *rule, const char *verb)
{
	add_rule_owner(to, rule);
	buffer_addf(to, " has %s %.*s", verb, BYTES_FMT(rule->value));
}

static void add_attachment_reason(struct buffer *to, const struct mail_verdict *v)
{
	if (bytes_equal_str(v->detail, TOO_MANY_EXTENSIONS))
		buffer_add_str(to, "it has too many kinds of files to check, and ");
	else
		buffer_addf(to, "it contains a .%.*s file, and ", BYTES_FMT(v->detail));
	add_rule_owner(to, &v->rule);
	buffer_addf(to, " refuses %.*s", BYTES_FMT(v->rule.value));
}

static void add_verdict_reason(struct buffer *to, const struct mail_verdict *v)
{
	switch (v->reason) {
	case WHY_NONE:
	case MAIL_REASONS:
		buffer_add_str(to, "neither the spam filter nor a rule objects");
		break;
	case WHY_SCORE:
		buffer_add_str(to, "its spam score is too high");
		break;
	case WHY_POLICY:
		buffer_add_str(to, "it fails the DMARC policy of its sender's domain");
		break;
	case WHY_OWN_DOMAIN:
		buffer_add_str(to, "it claims to be from this site, and neither SPF nor DKIM confirms that");
		break;
	case WHY_MALFORMED:
		buffer_add_str(to, "its From field is malformed");
		break;
	case WHY_MARKED:
		buffer_add_str(to, "a spam filter has marked it");
		break;
	case WHY_ALLOWED:
		add_sender_rule(to, &v->rule, "allowed");
		break;
	case WHY_ADMITTED:
		add_sender_rule(to, &v->rule, "allowed");
		buffer_addf(to, " from the network %.*s", BYTES_FMT(v->detail));
		break;
	case WHY_BLOCKED:
		add_sender_rule(to, &v->rule, "blocked");
		break;
	case WHY_ATTACHMENT:
		add_attachment_reason(to, v);
		break;
	case WHY_VIRUS:
		buffer_addf(to, "the virus scanner reports %.*s", BYTES_FMT(v->detail));
		break;
	}
}

struct bytes mail_verdict_sentence(const struct mail_verdict *v, struct arena *a)
{
	static const char *const outcomes[] = {
		[MAIL_ACCEPTED] = "accepted", [MAIL_JUNK] = "treated as spam", [MAIL_REFUSED] = "refused"
	};
	struct buffer text = { 0 };

	if (v->is_unforwarded && v->outcome == MAIL_JUNK)
		buffer_add_str(&text, "it is not forwarded, because ");
	else
		buffer_addf(&text, "it is %s, because ", outcomes[v->outcome]);
	add_verdict_reason(&text, v);
	if (v->is_unforwarded && v->outcome == MAIL_REFUSED)
		buffer_add_str(&text, ", and the alias has no mailbox to keep it");
	else if (v->is_too_late)
		buffer_add_str(&text, "; it could not be refused for this recipient alone");
	if (v->unvouched.value.n > 0 && v->outcome != MAIL_ACCEPTED) {
		buffer_add_str(&text, "; ");
		add_sender_rule(&text, &v->unvouched, "allowed");
		buffer_add_str(&text, ", but neither SPF, DKIM nor a listed network vouches for this message");
	}
	return arena_adopt(a, &text);
}
