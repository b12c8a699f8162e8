/* fe_map_verdict.c - the maps with which the spam filter asks what happens to a message (docs/internals/site.md, "The
 * verdict"). The decision for each recipient is recorded in the trace. */
#include "attachment_kinds.h"
#include "fe_map_private.h"
#include "mail_verdict.h"
#include "registry.h"
#include "trace.h"
#include "trace_header.h"

#define MAX_JUDGED_RECIPIENTS 50 /* in one request */
#define MAX_REFUSAL_DETAIL 100   /* bytes */

/* What a rule decides for the outside addresses of an alias. */
enum forwarding_ruling { FORWARDS_UNLESS_SPAM, FORWARDS_ALWAYS, FORWARDS_NEVER };

/* A recipient of the envelope, which may lead to many mailboxes and outside addresses. */
struct judged_address {
	struct bytes address;
	struct bytes user;           /* if it leads to only this one */
	struct mail_verdict verdict; /* the most severe one */
	size_t target_count, refusing_count, accepting_count, forward_count;
	bool is_ours;
	enum forwarding_ruling forwarding;
};

struct verdict_request {
	struct arena arena;
	struct message_facts facts;
	struct mail_judge judge;
	struct trace_line line; /* with the fields that all recipients share */
	bool is_incoming, is_own_author;
	bool is_trial;    /* nothing is traced */
	bool is_accepted; /* a recipient in another request prevents the refusal */
	bool has_more;    /* some recipients are not judged at all, because an older filter sends only one request */
	struct judged_address addresses[MAX_JUDGED_RECIPIENTS];
	size_t count;
};

/* Postfix ignores a dot after the domain. */
static void add_judged_address(struct verdict_request *r, struct bytes address)
{
	if (address.n > 0 && address.p[address.n - 1] == '.')
		address.n--;
	if (r->count < MAX_JUDGED_RECIPIENTS)
		r->addresses[r->count++].address = address;
	else
		r->has_more = true;
}

static void read_verdict_line(struct verdict_request *r, struct bytes name, struct bytes value)
{
	static const enum trace_text traced[] = { TRACE_QUEUE,  TRACE_MSGID, TRACE_FROM,    TRACE_AUTHOR,
		                                  TRACE_CLIENT, TRACE_SCORE, TRACE_SUBJECT, TRACE_SYMBOLS };

	for (size_t i = 0; i < sizeof(traced) / sizeof(traced[0]); i++) {
		if (bytes_equal_str(name, trace_text_keys[traced[i]]))
			r->line.text[traced[i]] = value;
	}
	if (bytes_equal_str(name, "to"))
		add_judged_address(r, value);
	else if (bytes_equal_str(name, "more"))
		r->has_more = true;
	else if (bytes_equal_str(name, "trial"))
		r->is_trial = true;
	else if (bytes_equal_str(name, "accepted"))
		r->is_accepted = true;
	else if (bytes_equal_str(name, "incoming"))
		r->is_incoming = true;
	else if (bytes_equal_str(name, "own_author"))
		r->is_own_author = true;
	else if (bytes_equal_str(name, "verified"))
		r->facts.verified = value;
	else if (bytes_equal_str(name, "finding"))
		r->facts.finding = mail_finding_of(value);
	else if (bytes_equal_str(name, "clear_spam"))
		r->facts.is_clear_spam = true;
	else if (bytes_equal_str(name, "extensions"))
		r->facts.extensions = value;
	else if (bytes_equal_str(name, "virus"))
		r->facts.virus = value;
}

/* The lists of senders reach the site's own mail only at its delivery, so they never stop what users send out. */
static void read_verdict_request(struct verdict_request *r, struct bytes key)
{
	struct bytes *text = r->line.text;

	while (key.n > 0) {
		struct bytes value = bytes_cut(&key, '\n');
		const struct bytes name = bytes_cut(&value, ' ');

		read_verdict_line(r, name, value);
	}
	text[TRACE_MSGID] = trace_bare_msgid(text[TRACE_MSGID]);
	if (!r->is_incoming)
		return;
	r->facts.author = text[TRACE_AUTHOR];
	r->facts.claimed = bytes_of(
		arena_printf(&r->arena, "%.*s\n%.*s\n", BYTES_FMT(text[TRACE_FROM]), BYTES_FMT(r->facts.author)));
	if (!r->is_own_author)
		r->facts.client = text[TRACE_CLIENT];
	text[TRACE_VERIFIED] = bytes_of(r->facts.verified.n > 0 ? "yes" : "no");
}

static enum forwarding_ruling forwarding_ruling_of(enum mail_reason reason)
{
	if (reason == WHY_ALLOWED || reason == WHY_ADMITTED)
		return FORWARDS_ALWAYS;
	if (reason == WHY_BLOCKED || reason == WHY_ATTACHMENT)
		return FORWARDS_NEVER;
	return FORWARDS_UNLESS_SPAM;
}

/* TARGET is NULL if the address is another site's, or leads nowhere. Forwarded spam stays marked, because it may reach
 * a mailbox of the site whose rules do not allow the sender. */
static void judge_target(struct verdict_request *r, struct registry_txn *t, struct judged_address *j,
                         const struct address_target *target)
{
	struct mail_recipient recipient = { .address = j->is_ours ? j->address : BYTES_NONE };
	struct mail_verdict v;

	if (target != NULL && target->kind == TARGET_ACCOUNT)
		recipient.user = arena_copy(&r->arena, bytes_of(target->user));
	else if (target != NULL && target->kind == TARGET_FOLDER)
		recipient.folder = bytes_of(target->value);
	v = mail_verdict_decide(&r->judge, t, &recipient);
	if (j->target_count == 0 || v.outcome > j->verdict.outcome)
		j->verdict = v;
	j->user = j->target_count == 0 ? recipient.user : BYTES_NONE;
	j->target_count++;
	j->refusing_count += v.outcome == MAIL_REFUSED;
	if (target != NULL && target->kind == TARGET_FORWARD) {
		j->forwarding = forwarding_ruling_of(v.reason);
		j->forward_count++;
	} else if (v.reason == WHY_ALLOWED || v.reason == WHY_ADMITTED) {
		j->accepting_count++;
	}
}

static enum fe_address_result judge_address(struct fe_lookup *l, struct verdict_request *r, struct judged_address *j)
{
	enum fe_address_result result = FE_ADDRESS_UNKNOWN;
	struct registry_txn *t;
	bool has_failed;

	if (j->address.n <= ADDRESS_MAX_LENGTH && address_split(j->address).domain.n > 0)
		result = fe_address_is_ours(l, j->address);
	j->is_ours = result == FE_ADDRESS_FOUND;
	if (j->is_ours)
		result = fe_address_resolve(l, j->address);
	if (result == FE_ADDRESS_WAITS || result == FE_ADDRESS_DEFERRED)
		return result;
	t = registry_read();
	for (size_t i = 0; result == FE_ADDRESS_FOUND && i < l->targets.count; i++)
		judge_target(r, t, j, &l->targets.at[i]);
	if (j->target_count == 0)
		judge_target(r, t, j, NULL);
	has_failed = registry_has_failed(t, NULL);
	registry_end(&t);
	return has_failed ? fe_address_defer(l, "the rules cannot be read now, try again later") : FE_ADDRESS_FOUND;
}

static enum fe_address_result judge_addresses(struct fe_lookup *l, struct verdict_request *r)
{
	enum fe_address_result result = FE_ADDRESS_FOUND;

	r->judge = (struct mail_judge){ .config = l->fe->config, .facts = &r->facts, .arena = &r->arena };
	if (r->count == 0)
		add_judged_address(r, BYTES_NONE);
	for (size_t i = 0; result == FE_ADDRESS_FOUND && i < r->count; i++)
		result = judge_address(l, r, &r->addresses[i]);
	return result;
}

/* SMTP has one answer for all recipients, so one who wants the message prevents its refusal. A user who sends it is
 * better served by an immediate error, and can send it again to the others. NULL: it is not refused. */
static const struct mail_verdict *find_refusal(const struct verdict_request *r)
{
	const struct mail_verdict *refusal = NULL;

	if (r->is_accepted)
		return NULL;
	for (const struct judged_address *j = r->addresses; j < r->addresses + r->count; j++) {
		const bool is_refusing = j->refusing_count == j->target_count;

		if (!is_refusing && r->is_incoming)
			return NULL;
		if (is_refusing && (refusal == NULL || refusal->reason == WHY_SCORE))
			refusal = &j->verdict;
	}
	return refusal;
}

static void add_refusal_detail(struct buffer *to, struct bytes detail)
{
	for (size_t i = 0; i < detail.n && i < MAX_REFUSAL_DETAIL; i++)
		buffer_add_u8(to, detail.p[i] > ' ' && detail.p[i] < 0x7f && detail.p[i] != '%' ? detail.p[i] : '?');
}

/* The sender reads this text, so it names no rule. For a high score the filter has a text of its own. */
static void write_refusal(struct buffer *to, const struct mail_verdict *v)
{
	buffer_add_str(to, "refuse");
	if (v->reason == WHY_VIRUS) {
		buffer_add_str(to, " The virus scanner refuses the message: ");
		add_refusal_detail(to, v->detail);
	} else if (v->reason == WHY_ATTACHMENT && bytes_equal_str(v->detail, TOO_MANY_EXTENSIONS)) {
		buffer_add_str(to, " The attachments have too many kinds of files to be checked");
	} else if (v->reason == WHY_ATTACHMENT) {
		buffer_add_str(to, " This kind of attachment is not accepted, also not in an archive: .");
		add_refusal_detail(to, v->detail);
	}
}

static bool is_allowed_by_all(const struct verdict_request *r)
{
	for (const struct judged_address *j = r->addresses; j < r->addresses + r->count; j++) {
		if (j->accepting_count < j->target_count)
			return false;
	}
	return !r->has_more;
}

static void write_acceptance(struct buffer *to, const struct verdict_request *r)
{
	bool has_local_recipient = r->has_more;

	buffer_add_str(to, is_allowed_by_all(r) ? "allow" : "accept");
	for (size_t i = 0; i < r->count; i++) {
		const enum forwarding_ruling forwarding = r->addresses[i].forwarding;

		if (forwarding != FORWARDS_UNLESS_SPAM)
			buffer_addf(to, " %c%zu", forwarding == FORWARDS_ALWAYS ? '+' : '-', i + 1);
		if (r->addresses[i].is_ours)
			has_local_recipient = true;
	}
	if (has_local_recipient)
		buffer_add_str(to, " local");
}

static void trace_judged_address(struct verdict_request *r, const struct judged_address *j,
                                 const struct mail_verdict *v)
{
	struct trace_line l = r->line;

	l.kind = TRACE_JUDGED;
	l.text[TRACE_TO] = j->address;
	l.text[TRACE_USER] = j->user;
	l.text[TRACE_VIA] = BYTES_LIT("filter");
	l.text[TRACE_OUTCOME] = bytes_of(mail_outcome_name(v->outcome));
	l.text[TRACE_REASON] = bytes_of(mail_reason_name(v->reason));
	l.text[TRACE_SCOPE] = cited_rule_scope(&v->rule);
	l.text[TRACE_RULE] = v->rule.value;
	l.text[TRACE_WHY] = mail_verdict_sentence(v, &r->arena);
	if (l.text[TRACE_FROM].n == 0)
		l.text[TRACE_FROM] = BYTES_LIT("<>");
	trace_tell(&l);
}

/* The members of a list may disagree. Their backends record their own rules, so the list's event cites none. */
static struct mail_verdict verdict_of_accepted(struct verdict_request *r, const struct judged_address *j)
{
	struct mail_verdict v = j->verdict;

	if (j->target_count > 1) {
		struct registry_txn *t = registry_read();

		v = mail_verdict_decide(&r->judge, t, &(struct mail_recipient){ .address = j->address });
		registry_end(&t);
	}
	mail_verdict_keep(&v);
	if (j->forward_count == j->target_count)
		mail_verdict_for_forwarding(&v, false);
	return v;
}

static void trace_verdicts(struct verdict_request *r, bool is_refused)
{
	for (const struct judged_address *j = r->addresses; j < r->addresses + r->count; j++) {
		struct mail_verdict v = j->verdict;

		if (is_refused && v.outcome == MAIL_REFUSED) {
			trace_judged_address(r, j, &v);
		} else if (!is_refused && r->is_incoming) {
			v = verdict_of_accepted(r, j);
			trace_judged_address(r, j, &v);
		}
	}
}

enum fe_address_result fe_map_verdict(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	const uint64_t mark = on_demand_mark();
	struct verdict_request r = { 0 };
	enum fe_address_result result;

	read_verdict_request(&r, key);
	result = judge_addresses(l, &r);
	/* After a miss the request is repeated. */
	if (result == FE_ADDRESS_FOUND && on_demand_mark() == mark) {
		const struct mail_verdict *refusal = find_refusal(&r);

		if (refusal != NULL)
			write_refusal(value, refusal);
		else
			write_acceptance(value, &r);
		if (!r.is_trial)
			trace_verdicts(&r, refusal != NULL);
	}
	arena_fini(&r.arena);
	return result;
}

/* For the filter's rules of release 0.5.0. KEY is "SENDER RECIPIENT". The value is "all" or "some" of those who get the
 * recipient's mail. */
enum fe_address_result fe_map_allowed(struct fe_lookup *l, struct bytes key, struct buffer *value)
{
	struct verdict_request r = { 0 };
	const struct judged_address *j = &r.addresses[0];
	enum fe_address_result result;

	r.facts.verified = bytes_cut(&key, ' ');
	r.facts.claimed = r.facts.verified;
	add_judged_address(&r, key);
	result = judge_addresses(l, &r);
	if (result == FE_ADDRESS_FOUND && j->is_ours && j->accepting_count > 0)
		buffer_add_str(value, is_allowed_by_all(&r) ? "all" : "some");
	arena_fini(&r.arena);
	return result;
}
