/* fe_policy.c - Postfix's policy delegation (docs/reference/sending.md). With the context "submission" it ends sessions
 * whose login is void, and applies the limits on sending. With "device" it admits and limits the devices at port 25.
 * Without a context, it refuses a recipient whose mailbox is full.
 * A request stays in the input until it is answered. */
#include <stdio.h>

#include "audit_event.h"
#include "fe_address.h"
#include "fe_devices.h"
#include "fe_mta.h"
#include "fe_part.h"
#include "fe_policy.h"
#include "fe_send_as.h"
#include "fe_waiting_mail.h"
#include "ip_address.h"
#include "line_session.h"
#include "log.h"
#include "mail_path.h"
#include "naming.h"
#include "policy_request.h"
#include "sending.h"
#include "smtp_sessions.h"
#include "target_address.h"

#define NO_OBJECTION "DUNNO"
#define DEVICE_CLASS \
	"permit_roost_device" /* a restriction class of postfix.settings, which marks the message and permits */

struct fe_policy {
	struct mta_session mta;
	size_t request_size;

	/* While a backend is asked whether the mailbox is full. */
	struct fe_check *check;
	struct fe_recipient recipient;
	size_t recipient_count;
	struct buffer sender;
	char op_id[FRONTEND_ID_SIZE];
};

static void forget_policy_request(void *arg)
{
	struct fe_policy *s = arg;

	fe_check_cancel(&s->check);
	fe_lookup_end(&s->mta.lookup);
	if (s->recipient_count > 0)
		fe_recipient_fini(&s->recipient);
	s->recipient_count = 0;
	buffer_fini(&s->sender);
}

/* Always true. */
static bool answer_policy(struct fe_policy *s, const char *action)
{
	struct buffer out = { 0 };

	policy_write_reply(&out, bytes_of(action));
	conn_write(s->mta.conn, buffer_bytes(&out));
	conn_consume(s->mta.conn, s->request_size);
	buffer_fini(&out);
	forget_policy_request(s);
	return true;
}

/* ---- the users' mail ---- */

static bool refuse_by_limit(struct fe_policy *s, const struct fault *why)
{
	char action[FAULT_WHAT_MAX + 16];

	(void)snprintf(action, sizeof(action), "%s %s", why->kind == FAULT_LIMIT ? "450 4.7.1" : "550 5.5.3",
	               why->what);
	return answer_policy(s, action);
}

/* The map `senders` lists neither devices nor the members of a large group. For these, "OK" makes Postfix skip the rest
 * of its present list of restrictions, and so reject_sender_login_mismatch. */
static const char *action_for_sender(const struct config *config, const struct policy_request *r)
{
	if (!bytes_equal_str(r->state, "MAIL") && !bytes_equal_str(r->state, "RCPT"))
		return NO_OBJECTION;
	if (device_identity_has_address(r->user, r->sender))
		return "OK";
	if (device_is_identity(r->user))
		return "553 5.7.1 a device may use only its own address as the sender";
	return fe_send_as_is_unlisted_deputy(config, r->user, r->sender) ? "OK" : NO_OBJECTION;
}

/* Postfix reports the number of recipients from DATA on. */
static uint32_t recipients_so_far(const struct policy_request *r)
{
	return r->recipient_count > 0 ? (uint32_t)r->recipient_count : 1;
}

/* The recipients are counted at the end of the message. */
static bool judge_submission(struct fe_policy *s, const struct policy_request *r, struct bytes connection)
{
	struct frontend *fe = s->mta.lookup.fe;
	const uint64_t mark = on_demand_mark();
	const uint32_t count = recipients_so_far(r);
	const bool is_valid = smtp_sessions_is_valid(fe->smtp_sessions, connection, r->user);
	struct sending_charge charge;
	struct fault why;
	bool is_allowed = is_valid && sending_check(fe->config, r->user, count, &why);
	const char *action = action_for_sender(fe->config, r);
	const enum fe_address_result read = fe_lookup_check(&s->mta.lookup, mark, FE_ADDRESS_FOUND);

	if (read != FE_ADDRESS_FOUND)
		return read != FE_ADDRESS_WAITS && answer_policy(s, "451 4.3.0 " ON_DEMAND_LATE_TEXT);
	if (!is_valid) {
		log_event(LOG_INFO, "frontend.smtp.ended", LOG_BYTES("user", r->user),
		          LOG_BYTES("address", r->client_address));
		audit_event(&(struct audit_event){ .operation = "endSession",
		                                   .summary = "End a session",
		                                   .caller = r->user,
		                                   .address = r->client_address,
		                                   .user = r->user,
		                                   .protocol = BYTES_LIT("smtp") });
		return answer_policy(s, "421 4.7.0 this session has been ended; connect and log in again");
	}
	if (is_allowed && bytes_equal_str(r->state, "END-OF-MESSAGE"))
		is_allowed = sending_charge(fe->config, r->user, count, SENDING_BY_USER, &charge, &why);
	return is_allowed ? answer_policy(s, action) : refuse_by_limit(s, &why);
}

/* The probes themselves come from the loopback address. */
static void count_remote_client(struct frontend *fe, const struct policy_request *r)
{
	struct ip_address client;

	if (!bytes_equal_str(r->state, "CONNECT") || !ip_address_parse(r->client_address, &client))
		return;
	if (fe->mail_path != NULL && !ip_address_is_loopback(&client))
		mail_path_count_client(fe->mail_path);
}

static bool answer_submission(struct fe_policy *s, const struct policy_request *r)
{
	const bool is_user = r->user.n > 0 && !device_is_identity(r->user);
	const enum source_standing standing = is_user ? sources_recheck(&s->mta.lookup.asker, r->user, false)
	                                              : STANDING_GOOD;
	char connection[160];

	if (standing == STANDING_WAITS)
		return false;
	if (standing == STANDING_LOST)
		smtp_sessions_end(s->mta.lookup.fe->smtp_sessions, r->user);
	(void)snprintf(connection, sizeof(connection), "%.*s %.*s %.*s %.*s", BYTES_FMT(r->client_address),
	               BYTES_FMT(r->client_port), BYTES_FMT(r->server_address), BYTES_FMT(r->server_port));
	if (bytes_equal_str(r->state, "CONNECT") || bytes_equal_str(r->state, "XCLIENT"))
		smtp_sessions_connect(s->mta.lookup.fe->smtp_sessions, bytes_of(connection));
	count_remote_client(s->mta.lookup.fe, r);
	return r->user.n > 0 ? judge_submission(s, r, bytes_of(connection)) : answer_policy(s, NO_OBJECTION);
}

/* ---- devices without a login ---- */

static bool apply_device_limits(struct fe_policy *s, const struct policy_request *r, struct bytes identity)
{
	const struct config *config = s->mta.lookup.fe->config;
	struct sending_charge charge;
	struct fault why;

	if (bytes_equal_str(r->state, "RCPT")) {
		if (!sending_check(config, identity, 1, &why))
			return refuse_by_limit(s, &why);
		return answer_policy(s, DEVICE_CLASS);
	}
	if (!sending_charge(config, identity, recipients_so_far(r), SENDING_BY_USER, &charge, &why))
		return refuse_by_limit(s, &why);
	return answer_policy(s, NO_OBJECTION);
}

/* Postfix asks about all incoming mail. While a new device may be unknown, only what it would refuse is deferred. */
static bool answer_device(struct fe_policy *s, const struct policy_request *r)
{
	const uint64_t mark = on_demand_mark();
	char identity[DEVICE_IDENTITY_SIZE];
	enum fe_device_match match;
	enum fe_address_result read;

	if (r->user.n > 0)
		return answer_policy(s, NO_OBJECTION);
	if (!bytes_equal_str(r->state, "RCPT") && !bytes_equal_str(r->state, "END-OF-MESSAGE"))
		return answer_policy(s, NO_OBJECTION);
	match = fe_device_match(r->client_address, r->sender, identity);
	read = fe_lookup_check(&s->mta.lookup, mark, FE_ADDRESS_FOUND);
	if (read == FE_ADDRESS_WAITS)
		return false;
	switch (read == FE_ADDRESS_FOUND ? match : FE_DEVICE_MAYBE_NONE) {
	case FE_DEVICE_NONE:
		break;
	case FE_DEVICE_MAYBE_NONE:
		return answer_policy(s, "DEFER_IF_REJECT 4.3.0 " FE_DEVICES_UNKNOWN_TEXT);
	case FE_DEVICE_MAYBE_FOUND:
		return answer_policy(s, "451 4.3.0 " FE_DEVICES_UNKNOWN_TEXT);
	case FE_DEVICE_SUSPENDED:
		return answer_policy(s, "554 5.7.1 the device's domain is suspended");
	case FE_DEVICE_HELD:
		return answer_policy(s, "450 4.7.1 the device was restored from a backup, and has yet to be confirmed");
	case FE_DEVICE_FOUND:
		return apply_device_limits(s, r, bytes_of(identity));
	}
	return answer_policy(s, NO_OBJECTION);
}

/* ---- incoming mail ---- */

static void keep_first_recipient(void *arg, const struct fe_recipient *r)
{
	struct fe_policy *s = arg;
	struct fe_recipient other = *r;

	if (s->recipient_count++ == 0)
		s->recipient = *r;
	else
		fe_recipient_fini(&other);
}

static void on_quota_checked(void *arg, const char *refusal, bool is_late)
{
	struct fe_policy *s = arg;

	(void)is_late;
	s->check = NULL;
	if (refusal != NULL)
		fe_waiting_note_refusal(s->mta.lookup.fe, &s->recipient, refusal);
	(void)answer_policy(s, refusal != NULL ? refusal : NO_OBJECTION);
	conn_set_timeout(s->mta.conn, MTA_IDLE_MS);
	conn_pause(s->mta.conn, false);
}

static void begin_quota_check(struct fe_policy *s, const struct policy_request *r)
{
	fe_choose_id(s->op_id);
	buffer_add(&s->sender, r->sender);
	s->check = fe_check_begin(s->mta.base.shard,
	                          &(struct fe_check_request){ buffer_bytes(&s->sender), r->message_size, s->op_id,
	                                                      &s->recipient, on_quota_checked, s });
}

static bool defer_disputed_recipient(struct fe_policy *s)
{
	char action[FAULT_WHAT_MAX + 16];

	(void)snprintf(action, sizeof(action), "451 4.3.0 %s", s->mta.lookup.why.what);
	return answer_policy(s, action);
}

/* Whatever is not known to be full is accepted. So is an alias with several targets, for the sake of the others. */
static bool answer_incoming(struct fe_policy *s, const struct policy_request *r)
{
	const uint64_t mark = on_demand_mark();
	enum fe_address_result result;

	if (!bytes_equal_str(r->state, "RCPT") || r->recipient.n == 0 || r->recipient.n > ADDRESS_MAX_LENGTH ||
	    target_address_has_prefix(r->recipient) || naming_misreads(s->mta.lookup.fe->config, r->recipient))
		return answer_policy(s, NO_OBJECTION);
	result = fe_address_is_ours(&s->mta.lookup, r->recipient);
	if (result == FE_ADDRESS_FOUND)
		result = fe_address_route(&s->mta.lookup, r->recipient, keep_first_recipient, s);
	if (result == FE_ADDRESS_DEFERRED && s->mta.lookup.is_disputed && on_demand_mark() == mark)
		return defer_disputed_recipient(s);
	if (result == FE_ADDRESS_FOUND && on_demand_mark() == mark && s->recipient_count == 1 &&
	    s->recipient.folder == NULL && !s->recipient.is_answered)
		begin_quota_check(s, r);
	return s->check == NULL && answer_policy(s, NO_OBJECTION);
}

/* ---- the connection ---- */

/* False: the answer has to wait. */
static bool answer_in_context(struct fe_policy *s, const struct policy_request *r)
{
	if (bytes_equal_str(r->context, "submission"))
		return answer_submission(s, r);
	if (bytes_equal_str(r->context, "device"))
		return answer_device(s, r);
	return answer_incoming(s, r);
}

static void read_policy_requests(struct conn *c, void *arg)
{
	struct fe_policy *s = arg;
	const uint64_t until = line_session_slice_end();
	enum policy_parse parsed = POLICY_COMPLETE;
	struct policy_request r;

	while (!s->mta.is_ending && s->check == NULL && !conn_is_full(c) && conn_has_time(c, until, NULL) &&
	       (parsed = policy_request_parse(conn_input(c), &r)) == POLICY_COMPLETE) {
		s->request_size = r.size;
		if (!answer_in_context(s, &r)) {
			conn_pause(c, true);
			return;
		}
	}
	conn_set_timeout(c, conn_input(c).n > 0 ? MTA_REQUEST_MS : MTA_IDLE_MS);
	if (parsed == POLICY_MALFORMED) {
		fe_mta_log_violation(conn_peer(c), "policy");
		mta_session_end(&s->mta);
	}
}

static void fe_policy_accept(struct conn *c, void *frontend)
{
	static const struct mta_service service = { "policy", sizeof(struct fe_policy), read_policy_requests,
		                                    forget_policy_request };

	mta_session_accept(&service, frontend, c);
}

const struct fe_part fe_policy_part = {
	.processes = FE_IN_FRONTEND,
	FE_NEEDS(&fe_mta_part),
	FE_SERVICES({ .key = "policy_listen", .accept = fe_policy_accept }),
};
