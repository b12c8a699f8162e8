/* rule_pause.c - reads and writes the approvals in an account's record (docs/internals/formats.md, "Approvals"). */
#include "rule_pause.h"

#include <openssl/sha.h>
#include <string.h>

#include "account_login.h"
#include "domain.h"
#include "words.h"

#define APPROVAL_ID "approval"
#define APPROVED_ADDRESSES "approved_forward"
#define APPROVED_REPLY "approved_reply"
#define RULE_DIGEST_SIZE 16 /* bytes */

struct rule_digest {
	char hex[2 * RULE_DIGEST_SIZE + 1];
};

/* Frees TEXT. */
static struct rule_digest digest_of_rule(struct buffer *text)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	struct rule_digest digest = { 0 };

	(void)SHA256(text->p, text->n, hash);
	bytes_write_hex(digest.hex, bytes_make(hash, RULE_DIGEST_SIZE));
	buffer_fini(text);
	return digest;
}

static struct rule_digest digest_of_forward(const char *address)
{
	struct buffer text = { 0 };

	buffer_add_str(&text, address);
	bytes_lower(text.p, buffer_bytes(&text));
	return digest_of_rule(&text);
}

static struct rule_digest digest_of_reply(const struct vacation *v)
{
	struct buffer text = { 0 };

	buffer_add_u8(&text, v->is_enabled);
	buffer_add_u64le(&text, v->start);
	buffer_add_u64le(&text, v->end);
	buffer_add_bytes32(&text, bytes_of(v->subject));
	buffer_add_bytes32(&text, bytes_of(v->text));
	buffer_add_bytes32(&text, bytes_of(v->html));
	return digest_of_rule(&text);
}

static bool is_address_approved(const json_t *account, const char *address)
{
	const struct rule_digest digest = digest_of_forward(address);

	return words_have(json_get_bytes(account, APPROVED_ADDRESSES), bytes_of(digest.hex));
}

static bool is_reply_approved(const json_t *account, const struct vacation *v)
{
	const struct rule_digest digest = digest_of_reply(v);

	return strcmp(json_get_text(account, APPROVED_REPLY), digest.hex) == 0;
}

/* ---- what is paused ---- */

/* RECORD is A's. The source is not asked about a user who has a password in the cluster. */
static enum pause_cause cause_of_disabling(struct registry_txn *t, const struct account *a, const json_t *record)
{
	if (json_get_flag(record, "disabled"))
		return PAUSE_DISABLED;
	if (json_get_flag(record, "source_disabled") && account_login_hash(t, a)[0] == '\0')
		return PAUSE_DISABLED_IN_SOURCE;
	return PAUSE_NONE;
}

/* A hold concerns only the password. After a disaster every account has one, and forwarding must continue. */
struct rule_pause rule_pause_of(struct registry_txn *t, const struct account *a)
{
	struct rule_pause p = { .cause = PAUSE_LOCKED, .account = a->record };

	if (account_is_locked(a))
		return p;
	p.cause = cause_of_disabling(t, a, a->record);
	p.accepts_approvals = p.cause != PAUSE_NONE;
	if (!domain_check_active(t, bytes_of(a->name), NULL))
		p.cause = PAUSE_SUSPENDED;
	return p;
}

static const struct {
	const char *code, *reason;
} pause_texts[] = {
	[PAUSE_DISABLED] = { "disabled", "the user is disabled" },
	[PAUSE_DISABLED_IN_SOURCE] = { "disabled_in_source", "the user is disabled in LDAP or SQL" },
	[PAUSE_LOCKED] = { "locked", "the account is locked" },
	[PAUSE_SUSPENDED] = { "suspended", "the domain is suspended" },
};

const char *rule_pause_code(enum pause_cause cause)
{
	return pause_texts[cause].code;
}

const char *rule_pause_reason(enum pause_cause cause)
{
	return pause_texts[cause].reason;
}

const char *rule_pause_approval(const struct rule_pause *p)
{
	if (p->cause != PAUSE_DISABLED && p->cause != PAUSE_DISABLED_IN_SOURCE)
		return "";
	return json_get_text(p->account, APPROVAL_ID);
}

bool rule_pause_stops_address(const struct rule_pause *p, const char *address)
{
	if (p->cause == PAUSE_NONE)
		return false;
	return rule_pause_approval(p)[0] == '\0' || !is_address_approved(p->account, address);
}

bool rule_pause_stops_reply(const struct rule_pause *p, const struct vacation *v)
{
	if (p->cause == PAUSE_NONE)
		return false;
	return rule_pause_approval(p)[0] == '\0' || !is_reply_approved(p->account, v);
}

struct forwarding rule_pause_filter(const struct rule_pause *p, const struct forwarding *f)
{
	struct forwarding rest = { .keeps_copy = f->keeps_copy };

	for (size_t i = 0; i < f->count; i++) {
		if (rule_pause_stops_address(p, f->addresses[i]))
			rest.keeps_copy = true;
		else
			rest.addresses[rest.count++] = f->addresses[i];
	}
	return rest;
}

/* ---- an administrator's changes ---- */

static void store_approval(json_t *account, const char *field, struct bytes digests)
{
	char id[ACCOUNT_ID_LENGTH + 1];

	registry_set_text(account, field, digests);
	if (digests.n == 0 || json_get_text(account, APPROVAL_ID)[0] != '\0')
		return;
	account_new_id(id);
	registry_set_text(account, APPROVAL_ID, bytes_of(id));
}

static bool approves_address(const json_t *account, const struct forwarding *earlier, const char *address,
                             enum approval_scope scope)
{
	if (scope == APPROVE_ALL || is_address_approved(account, address))
		return true;
	return scope == APPROVE_CHANGES && !forwarding_has_address(earlier, address);
}

void rule_pause_set_forwarding(json_t *account, json_t *rules, const struct forwarding *f, enum approval_scope scope)
{
	const struct forwarding earlier = forwarding_from_record(rules);
	struct buffer digests = { 0 };

	for (size_t i = 0; i < f->count; i++) {
		const struct rule_digest digest = digest_of_forward(f->addresses[i]);

		if (approves_address(account, &earlier, f->addresses[i], scope))
			buffer_addf(&digests, "%s%s", digests.n > 0 ? " " : "", digest.hex);
	}
	store_approval(account, APPROVED_ADDRESSES, buffer_bytes(&digests));
	forwarding_to_record(f, rules);
	buffer_fini(&digests);
}

static struct vacation apply_vacation_change(struct vacation v, const struct vacation_change *change)
{
	if (change->is_enabled != NULL)
		v.is_enabled = *change->is_enabled;
	if (change->subject != NULL)
		v.subject = change->subject;
	if (change->text != NULL)
		vacation_set_text(&v, change->text);
	if (change->start != NULL)
		v.start = *change->start;
	if (change->end != NULL)
		v.end = *change->end;
	return v;
}

/* Whether CHANGE is a reply of its own, and not the EARLIER one that a form has sent back. */
static bool is_new_reply(const struct vacation *earlier, const struct vacation_change *change)
{
	const bool turns_on = change->is_enabled != NULL && *change->is_enabled && !earlier->is_enabled;

	if (earlier->text[0] == '\0')
		return true;
	if (change->text == NULL)
		return false;
	return turns_on || !vacation_is_same_text(bytes_of(earlier->text), bytes_of(change->text));
}

void rule_pause_change_reply(json_t *account, json_t *rules, const struct vacation_change *change,
                             enum approval_scope scope)
{
	struct vacation v = vacation_from_record(rules);
	bool is_approved = is_reply_approved(account, &v);
	struct rule_digest digest = { 0 };

	if (!is_approved && scope != APPROVE_NOTHING && is_new_reply(&v, change)) {
		v = (struct vacation){ .is_enabled = v.is_enabled, .subject = "", .text = "", .html = "" };
		is_approved = true;
	} else if (!is_approved && scope == APPROVE_ALL) {
		v.html = ""; /* no command shows it to the administrator */
		is_approved = true;
	}
	v = apply_vacation_change(v, change);
	if (is_approved)
		digest = digest_of_reply(&v);
	store_approval(account, APPROVED_REPLY, bytes_of(digest.hex));
	vacation_to_record(&v, rules);
}

/* ---- the account's state ---- */

void rule_pause_end_approvals(json_t *account)
{
	(void)json_object_del(account, APPROVAL_ID);
	(void)json_object_del(account, APPROVED_ADDRESSES);
	(void)json_object_del(account, APPROVED_REPLY);
}

static void end_approvals_if_enabled(struct registry_txn *t, const struct account *a, json_t *record)
{
	if (json_object_get(record, APPROVAL_ID) != NULL && cause_of_disabling(t, a, record) == PAUSE_NONE)
		rule_pause_end_approvals(record);
}

/* An account can also become enabled without this function, by a new password or a command of an earlier release. */
void rule_pause_set_state_flag(struct registry_txn *t, const struct account *a, const char *field, bool value)
{
	json_t *record = account_edit(t, a);

	end_approvals_if_enabled(t, a, record);
	registry_set_flag(record, field, value);
	end_approvals_if_enabled(t, a, record);
}
