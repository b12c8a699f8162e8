/* path_probe.c - sends a probe message, and takes it back.
 *
 * A probe has no envelope sender, so it never causes a bounce. Its id is random, and Postfix accepts its recipient
 * only once, before the id appears in the queue or a log, so nobody else can send one. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fe_lmtp_relay.h"
#include "lmtp_reply.h"
#include "mime_encode.h"
#include "path_private.h"
#include "probe_address.h"
#include "site_domain.h"

#define PROBE_MAX_REPLY_LINE 4096
#define PROBE_MAX_SIZE 65536

/* With the lock held. NULL: it is not under way. */
static struct path_probe *awaited_probe(struct mail_path *p, struct bytes id)
{
	LIST_EACH(m, &p->probes)
	{
		struct path_probe *probe = LIST_OBJECT(m, struct path_probe, in_path);

		if (bytes_equal_nocase_str(id, probe->id))
			return probe;
	}
	return NULL;
}

/* Whether the reply to COMMAND has the first digit WANTED. */
static bool run_probe_command(struct client_stream *smtp, struct path_probe *probe, const char *command,
                              unsigned wanted, struct fault *why)
{
	struct lmtp_reply reply = { 0 };
	struct buffer line = { 0 };
	bool ok = client_stream_write(smtp, bytes_of(command), why);

	while (ok && !reply.is_last) {
		buffer_clear(&line);
		ok = client_stream_read_line(smtp, PROBE_MAX_REPLY_LINE, &line, why) &&
		     (lmtp_reply_parse(bytes_trim(buffer_bytes(&line)), &reply) ||
		      fault_set(why, FAULT_TRANSIENT, "the reply of Postfix is not SMTP"));
	}
	probe->has_system_fault = ok && bytes_starts(reply.text, BYTES_LIT("4.3."));
	ok = ok && (reply.code / 100 == wanted ||
	            fault_set(why, FAULT_TRANSIENT, "Postfix replies %u %.*s", reply.code, BYTES_FMT(reply.text)));
	buffer_fini(&line);
	return ok;
}

static bool submit_probe(const struct frontend *fe, struct client_stream *smtp, struct path_probe *probe,
                         struct fault *why)
{
	const char *domain = site_domain_of(fe->config), *to, *text;
	struct buffer date = { 0 };
	struct arena a = { 0 };
	bool ok;

	if (domain == NULL)
		return fault_set(why, FAULT_OPERATOR, "the frontend has no defaultdomain");
	mime_encode_date(&date, clock_wall_s(), 0);
	to = arena_printf(&a, PROBE_ADDRESS_PREFIX "%s@%s", probe->id, domain);
	text = arena_printf(&a,
	                    "From: <postmaster@%s>\r\nTo: <%s>\r\nSubject: Probe of the mail path\r\nDate: %.*s\r\n"
	                    "Message-ID: <%s>\r\nAuto-Submitted: auto-generated\r\nX-Roost-Probe: %s\r\n\r\n"
	                    "Roost sends this message to check that mail can pass, and then discards it.\r\n.\r\n",
	                    domain, to, BYTES_FMT(buffer_bytes(&date)), to, fe->name);
	ok = run_probe_command(smtp, probe, "MAIL FROM:<>\r\n", 2, why) &&
	     run_probe_command(smtp, probe, arena_printf(&a, "RCPT TO:<%s>\r\n", to), 2, why);
	probe->has_envelope = true;
	ok = ok && run_probe_command(smtp, probe, "DATA\r\n", 3, why) && run_probe_command(smtp, probe, text, 2, why);
	buffer_fini(&date);
	arena_fini(&a);
	return ok;
}

/* With the lock held. Relays end within a timeout, and get a moment more to report that. */
static void await_probe(struct mail_path *p, const struct path_probe *probe, uint64_t deadline_ms)
{
	const uint64_t now_ms = clock_mono_ms();
	struct timespec end = clock_deadline(deadline_ms > now_ms ? deadline_ms - now_ms : 0);

	while (!probe->has_returned && !p->is_stopping && pthread_cond_timedwait(&p->changed, &p->lock, &end) == 0)
		continue;
	end = clock_deadline(path_timeout_ms(p) + 1000);
	while (probe->unanswered > 0 && !p->is_stopping && pthread_cond_timedwait(&p->changed, &p->lock, &end) == 0)
		continue;
}

void path_probe_send(struct mail_path *p, struct client_stream *smtp, struct path_probe *probe)
{
	const uint64_t deadline_ms = clock_mono_ms() + path_timeout_ms(p);
	struct fault why;

	fe_choose_id(probe->id);
	(void)pthread_mutex_lock(&p->lock);
	list_push(&p->probes, &probe->in_path);
	(void)pthread_mutex_unlock(&p->lock);

	probe->is_accepted = submit_probe(p->fe, smtp, probe, &why);

	(void)pthread_mutex_lock(&p->lock);
	if (!probe->is_accepted)
		(void)snprintf(probe->why, sizeof(probe->why), "%.*s", PATH_WHY_SIZE - 1, why.what);
	probe->is_submitted = true;
	(void)pthread_cond_broadcast(&p->changed);
	await_probe(p, probe, probe->is_accepted && !probe->is_trial ? deadline_ms : 0);
	list_remove(&probe->in_path);
	(void)pthread_mutex_unlock(&p->lock);
	if (probe->is_accepted && !probe->has_returned)
		(void)snprintf(probe->why, sizeof(probe->why),
		               "Postfix has accepted the probe, but has not delivered it");
	else if (probe->has_returned)
		probe->why[0] = '\0';
}

void path_probe_fini(struct path_probe *probe)
{
	buffer_fini(&probe->message);
	free(probe->deliveries);
}

bool mail_path_awaits(struct mail_path *p, struct bytes id)
{
	const struct path_probe *probe;
	bool is_awaited;

	(void)pthread_mutex_lock(&p->lock);
	probe = awaited_probe(p, id);
	is_awaited = probe != NULL && !probe->has_envelope;
	(void)pthread_mutex_unlock(&p->lock);
	return is_awaited;
}

static void note_relayed_probe(struct frontend *fe, const struct lmtp_relay *relay, const char *why)
{
	struct mail_path *p = fe->mail_path;
	struct path_probe *probe;

	(void)pthread_mutex_lock(&p->lock);
	if ((probe = awaited_probe(p, bytes_of(relay->id))) != NULL) {
		probe->deliveries[relay->number].epoch = relay->epoch;
		(void)snprintf(probe->deliveries[relay->number].why, PATH_WHY_SIZE, "%s", why != NULL ? why : "");
		probe->unanswered--;
		(void)pthread_cond_broadcast(&p->changed);
	}
	(void)pthread_mutex_unlock(&p->lock);
}

static void relay_to_all_servers(struct fe_shard *sh, struct path_probe *probe)
{
	struct path_delivery d = { .why = "its master has not answered" };
	struct lmtp_relay relay = { .timeout_ms = path_timeout_ms(sh->fe->mail_path), .done = note_relayed_probe };

	(void)snprintf(relay.id, sizeof(relay.id), "%s", probe->id);
	for (bool has_next = locations_first_server(sh->fe->locations, d.server); has_next;
	     has_next = locations_next_server(sh->fe->locations, d.server, d.server)) {
		probe->deliveries = must_realloc(probe->deliveries, probe->delivery_count + 1, sizeof(d));
		probe->deliveries[probe->delivery_count] = d;
		probe->unanswered++;
		relay.number = probe->delivery_count++;
		(void)snprintf(relay.server, sizeof(relay.server), "%s", d.server);
		lmtp_relay_begin(sh, &relay, buffer_bytes(&probe->message));
	}
}

void mail_path_receive(struct fe_shard *sh, struct bytes id, struct bytes message)
{
	struct mail_path *p = sh->fe->mail_path;
	struct path_probe *probe;

	(void)pthread_mutex_lock(&p->lock);
	probe = awaited_probe(p, id);
	if (probe != NULL && !probe->is_trial && !probe->has_returned && message.n <= PROBE_MAX_SIZE &&
	    !sh->is_ending) {
		probe->has_returned = true;
		buffer_add(&probe->message, message);
		relay_to_all_servers(sh, probe);
		(void)pthread_cond_broadcast(&p->changed);
	}
	(void)pthread_mutex_unlock(&p->lock);
}
