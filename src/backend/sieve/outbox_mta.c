/* outbox_mta.c - hands one message to the MTA: by its sendmail program, or by SMTP. */
#include <curl/curl.h>
#include <string.h>

#include "outbox_private.h"

#define SMTP_LOGIN_NEEDED 530 /* the operator's to repair, and no verdict on the message */

static bool uses_smtp(const struct config *c)
{
	return strcmp(config_string(c, "smtp_backend"), "host") == 0;
}

bool outbox_check(const struct config *c, struct fault *why)
{
	const struct bytes host = bytes_of(config_string(c, "smtp_host"));
	const struct bytes option = bytes_from(host, bytes_find(host, '/'));

	if (!uses_smtp(c))
		return config_string(c, "sendmail") != NULL || config_fault(c, "sendmail", why, "is empty");
	if (host.n == option.n || (option.n > 0 && !bytes_equal_str(option, "/tls")))
		return config_fault(c, "smtp_host", why, "expected HOST:PORT or HOST:PORT/tls");
	return true;
}

static enum attempt send_by_program(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	const struct outbox_job *job = mail->job;
	const char **argv = arena_array(a, job->recipient_count + 6, sizeof(*argv));
	size_t n = 0;

	argv[n++] = config_string(o->backend->cfg, "sendmail");
	argv[n++] = "-i";
	argv[n++] = "-f";
	argv[n++] = job->sender.n == 0 ? "<>" : arena_str(a, job->sender);
	argv[n++] = "--";
	for (size_t i = 0; i < job->recipient_count; i++)
		argv[n++] = arena_str(a, job->recipients[i]);
	if (mail->may_send(mail->arg))
		return outbox_run(o, argv, mail->message, why);
	(void)fault_set(why, FAULT_TRANSIENT, "the journal takes no entry");
	return ATTEMPT_LATER;
}

struct smtp_upload {
	const struct outgoing *mail;
	size_t at;
	uint8_t last;
	bool has_begun;
	char refusal[200]; /* the server's first; empty: none */
};

/* CR and LF go out in pairs only, or a server might see the message's end, and commands, in its text. */
static size_t read_smtp_upload(char *to, size_t size, size_t count, void *arg)
{
	struct smtp_upload *u = arg;
	const struct bytes text = u->mail->message;
	size_t n = 0;

	if (!u->has_begun && !u->mail->may_send(u->mail->arg))
		return CURL_READFUNC_ABORT;
	u->has_begun = true;
	while (n < size * count && u->at < text.n) {
		if (text.p[u->at] == '\n' && u->last != '\r')
			u->last = '\r';
		else
			u->last = text.p[u->at++];
		if (u->last == '\r' && (u->at == text.n || text.p[u->at] != '\n'))
			u->last = ' ';
		to[n++] = (char)u->last;
	}
	return n;
}

static size_t hear_smtp_line(const char *line, size_t size, size_t count, void *arg)
{
	struct smtp_upload *u = arg;
	const struct bytes text = bytes_trim(bytes_make(line, size * count));

	if (u->refusal[0] == '\0' && text.n > 0 && (text.p[0] == '4' || text.p[0] == '5'))
		(void)snprintf(u->refusal, sizeof(u->refusal), "%.*s", BYTES_FMT(text));
	return size * count;
}

static int is_smtp_broken_off(void *arg, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent)
{
	(void)to_get, (void)got, (void)to_send, (void)sent;
	return ((struct outbox *)arg)->is_broken_off;
}

static void set_smtp_server(CURL *curl, struct outbox *o, struct arena *a)
{
	const struct config *c = o->backend->cfg;
	const struct bytes value = bytes_of(config_string(c, "smtp_host"));
	const struct bytes host = bytes_sub(value, 0, bytes_find(value, '/'));
	const char *ca = config_string(c, "smtp_ca_file");

	(void)curl_easy_setopt(curl, CURLOPT_URL, arena_printf(a, "smtp://%.*s", BYTES_FMT(host)));
	(void)curl_easy_setopt(curl, CURLOPT_PROXY, "");
	(void)curl_easy_setopt(curl, CURLOPT_USE_SSL, (long)(host.n < value.n ? CURLUSESSL_ALL : CURLUSESSL_NONE));
	if (ca != NULL)
		(void)curl_easy_setopt(curl, CURLOPT_CAINFO, ca);
	(void)curl_easy_setopt(curl, CURLOPT_USERNAME, config_string(c, "smtp_auth_authname"));
	(void)curl_easy_setopt(curl, CURLOPT_PASSWORD, config_string(c, "smtp_auth_password"));
	(void)curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
	(void)curl_easy_setopt(curl, CURLOPT_FORBID_REUSE, 1L); /* so QUIT is within the timeout, too */
	(void)curl_easy_setopt(curl, CURLOPT_TIMEOUT, (long)config_number(c, "outbox_timeout_s"));
	(void)curl_easy_setopt(curl, CURLOPT_SERVER_RESPONSE_TIMEOUT, (long)config_number(c, "outbox_timeout_s"));
	(void)curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
	(void)curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, is_smtp_broken_off);
	(void)curl_easy_setopt(curl, CURLOPT_XFERINFODATA, o);
}

static void set_smtp_mail(CURL *curl, struct smtp_upload *u, struct arena *a)
{
	const struct outbox_job *job = u->mail->job;
	struct curl_slist *to = arena_array(a, job->recipient_count, sizeof(*to));

	for (size_t i = 0; i < job->recipient_count; i++) {
		to[i].data = arena_str(a, job->recipients[i]);
		to[i].next = i + 1 < job->recipient_count ? &to[i + 1] : NULL;
	}
	if (job->sender.n > 0)
		(void)curl_easy_setopt(curl, CURLOPT_MAIL_FROM, arena_str(a, job->sender));
	(void)curl_easy_setopt(curl, CURLOPT_MAIL_RCPT, to);
	(void)curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
	(void)curl_easy_setopt(curl, CURLOPT_READFUNCTION, read_smtp_upload);
	(void)curl_easy_setopt(curl, CURLOPT_READDATA, u);
	(void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, hear_smtp_line);
	(void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, u);
}

/* The text of a reply may name a recipient in any form, so without log_addresses only its status codes are used. */
static struct bytes loggable_reply(const struct config *c, const char *reply)
{
	const struct bytes all = bytes_of(reply), rest = bytes_from(all, 4);
	const struct bytes enhanced = bytes_sub(rest, 0, bytes_find(rest, ' '));

	if (config_switch(c, "log_addresses"))
		return all;
	if (enhanced.n < 5 || enhanced.p[1] != '.' || strspn((const char *)enhanced.p, "0123456789.") != enhanced.n)
		return bytes_sub(all, 0, 3);
	return bytes_sub(all, 0, 4 + enhanced.n);
}

static enum attempt send_by_smtp(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	struct smtp_upload u = { .mail = mail };
	CURL *curl = curl_easy_init();
	CURLcode result = CURLE_FAILED_INIT;
	struct bytes reason;
	long code = 0;

	if (curl != NULL) {
		set_smtp_server(curl, o, a);
		set_smtp_mail(curl, &u, a);
		result = curl_easy_perform(curl);
		(void)curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &code);
		curl_easy_cleanup(curl);
	}
	if (result == CURLE_OK)
		return ATTEMPT_DONE;
	reason = code >= 400 ? loggable_reply(o->backend->cfg, u.refusal) : bytes_of(curl_easy_strerror(result));
	(void)fault_set(why, FAULT_TRANSIENT, "smtp_host: %.*s", BYTES_FMT(reason));
	/* CURLE_SEND_ERROR: the answer was to MAIL, RCPT or DATA, not to the greeting or the login. */
	if (code >= 500 && code != SMTP_LOGIN_NEEDED && (u.has_begun || result == CURLE_SEND_ERROR))
		return ATTEMPT_REFUSED;
	return code >= 400 || u.at < mail->message.n ? ATTEMPT_LATER : ATTEMPT_UNKNOWN;
}

static bool fits_an_envelope(struct bytes address)
{
	for (size_t i = 0; i < address.n; i++) {
		if (address.p[i] < ' ')
			return false;
	}
	return true;
}

enum attempt outbox_send(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	const struct outbox_job *job = mail->job;
	bool ok = job->recipient_count > 0 && fits_an_envelope(job->sender);

	for (size_t i = 0; i < job->recipient_count; i++)
		ok = ok && job->recipients[i].n > 0 && fits_an_envelope(job->recipients[i]);
	if (ok)
		return uses_smtp(o->backend->cfg) ? send_by_smtp(o, mail, a, why) : send_by_program(o, mail, a, why);
	(void)fault_set(why, FAULT_CLIENT, "an address is empty or has a control character");
	return ATTEMPT_REFUSED;
}
