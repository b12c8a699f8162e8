/* outbox_mta.c - hands one message to the MTA: by its sendmail program, or by SMTP. */
#include <idn2.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "chars.h"
#include "outbox_private.h"
#include "smtp_client.h"

static bool uses_smtp(const struct config *c)
{
	return strcmp(config_string(c, "smtp_backend"), "host") == 0;
}

bool outbox_check(const struct config *c, struct fault *why)
{
	if (!uses_smtp(c))
		return config_string(c, "sendmail") != NULL || config_fault(c, "sendmail", why, "is empty");
	return smtp_client_check_config(c, why);
}

bool outbox_has_mta(const struct config *c)
{
	return uses_smtp(c) || access(config_string(c, "sendmail"), X_OK) == 0;
}

static bool is_same_program(const char *known, const char *program)
{
	return known != NULL && strcmp(known, program) == 0;
}

/* Exim ends with 1 for all errors, and without -oep it also mails a bounce at each attempt. */
static bool is_exim(struct outbox *o, const char *program)
{
	char *path = realpath(program, NULL);
	const bool has_its_name = path != NULL && strncmp(strrchr(path, '/'), "/exim", 5) == 0;

	free(path);
	return has_its_name || is_same_program(o->exim_sendmail, program);
}

/* Finds an Exim behind a script, after the status 1. Other MTAs use the codes of sysexits.h, and are never asked. */
static void probe_for_exim(struct outbox *o, const char *program)
{
	const char *const argv[] = { program, "-bV", NULL };
	struct program_end end;
	struct fault ignored;

	if (is_same_program(o->probed_sendmail, program))
		return;
	(void)outbox_run(o, argv, BYTES_NONE, &end, &ignored);
	if (strstr(end.output, "Exim version ") != NULL)
		o->exim_sendmail = program;
	if (end.status >= 0)
		o->probed_sendmail = program;
}

/* Any other error, such as a full spool or a broken configuration, may be temporary. */
static bool exim_refuses_for_good(const char *output)
{
	static const char *const errors[] = { "exim: bad recipient address", "exim: bad -f address",
		                              "exim: message rejected", "exim: too many recipients" };

	if (strcasestr(output, "temporary local problem") != NULL ||
	    strstr(output, "local configuration problem") != NULL)
		return false;
	for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
		if (strstr(output, errors[i]) != NULL)
			return true;
	}
	return false;
}

const char *outbox_envelope_path(struct arena *a, struct bytes address)
{
	const struct bytes domain = bytes_from(address, bytes_rfind(address, '@') + 1);
	char *ascii = NULL;
	const char *path;

	if (bytes_is_ascii(domain) || idn2_to_ascii_8z(arena_str(a, domain), &ascii, IDN2_NONTRANSITIONAL) != IDN2_OK)
		return arena_str(a, address);
	path = arena_printf(a, "%.*s%s", BYTES_FMT(bytes_sub(address, 0, address.n - domain.n)), ascii);
	idn2_free(ascii);
	return path;
}

static enum attempt send_by_program(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	const struct outbox_job *job = mail->job;
	const char *program = config_string(o->backend->cfg, "sendmail");
	const char **argv = arena_array(a, job->recipient_count + 7, sizeof(*argv));
	const bool runs_exim = is_exim(o, program);
	struct program_end end;
	enum attempt result;
	size_t n = 0;

	argv[n++] = program;
	if (runs_exim)
		argv[n++] = "-oep";
	argv[n++] = "-i";
	argv[n++] = "-f";
	argv[n++] = job->sender.n == 0 ? "<>" : outbox_envelope_path(a, job->sender);
	argv[n++] = "--";
	for (size_t i = 0; i < job->recipient_count; i++)
		argv[n++] = outbox_envelope_path(a, job->recipients[i]);
	if (!mail->may_send(mail->arg)) {
		(void)fault_set(why, FAULT_TRANSIENT, "the journal takes no entry");
		return ATTEMPT_LATER;
	}
	result = outbox_run(o, argv, mail->message, &end, why);
	/* Postfix reports a message over its message_size_limit as a temporary error. */
	if (end.status == EX_TEMPFAIL && strstr(end.output, ": message file too big") != NULL)
		return ATTEMPT_REFUSED;
	if (end.status != EXIT_FAILURE)
		return result;
	if (!runs_exim)
		probe_for_exim(o, program);
	return exim_refuses_for_good(end.output) ? ATTEMPT_REFUSED : result;
}

static bool fits_an_envelope(struct bytes address)
{
	return !chars_have_c0_control(address);
}

enum attempt outbox_send(struct outbox *o, const struct outgoing *mail, struct arena *a, struct fault *why)
{
	const struct outbox_job *job = mail->job;
	bool ok = job->recipient_count > 0 && fits_an_envelope(job->sender);

	for (size_t i = 0; i < job->recipient_count; i++)
		ok = ok && job->recipients[i].n > 0 && fits_an_envelope(job->recipients[i]);
	if (ok)
		return uses_smtp(o->backend->cfg) ? outbox_send_by_smtp(o, mail, a, why)
		                                  : send_by_program(o, mail, a, why);
	(void)fault_set(why, FAULT_CLIENT, "an address is empty or has a control character");
	return ATTEMPT_REFUSED;
}
