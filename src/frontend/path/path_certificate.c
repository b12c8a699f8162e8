/* path_certificate.c - finds out which certificate Postfix presents to other sites. The site's MTA-STS policy and its
 * TLSA records depend on it, and an operator may have given Postfix another one than the frontend has. */
#include "path_certificate.h"

#include <string.h>

#include "clock.h"
#include "fe_mx.h"
#include "path_private.h"

/* Postfix refuses STARTTLS while its filter is down, so it is asked only after the incoming probe has passed. */
static const char *working_mx_address(const struct path_round *r)
{
	const char *address = NULL;

	for (size_t i = 0; r != NULL && i < r->count; i++) {
		if (strcmp(r->parts[i].name, "smtp") == 0)
			address = r->parts[i].address;
		if (strcmp(r->parts[i].name, "incoming") == 0 && r->parts[i].state != PATH_PASSED)
			return NULL;
	}
	return address;
}

bool path_ask_certificate(struct mail_path *p, const char *scheme, const char *address, const char *name,
                          uint64_t timeout_ms, struct buffer *chain)
{
	const struct client_stream_options options = { .scheme = scheme,
		                                       .address = address,
		                                       .helo_name = name,
		                                       .tls = { .is_unverified = true },
		                                       .examined_name = name,
		                                       .open_timeout_ms = timeout_ms,
		                                       .is_cancelled = path_is_stopping,
		                                       .arg = p };
	struct client_stream *s = client_stream_new(&options);
	const bool is_known = client_stream_examine(s, chain);
	const bool needs_quit = chain->n > 0 && strcmp(scheme, "https") != 0;
	struct bytes reply;

	client_stream_set_deadline(s, clock_mono_ms() + 1000);
	if (needs_quit && client_stream_write(s, BYTES_LIT("QUIT\r\n"), NULL))
		(void)client_stream_peek(s, &reply, NULL);
	client_stream_free(&s);
	return is_known;
}

void path_observe_certificate(struct mail_path *p)
{
	const char *address = working_mx_address(p->round);
	struct buffer chain = { 0 };
	char name[FE_MX_NAME_SIZE];

	if (address == NULL || p->is_stopping || !fe_mx_name(name))
		return;
	if (path_ask_certificate(p, "smtp", address, name, path_timeout_ms(p), &chain))
		fe_mx_observe(name, buffer_bytes(&chain));
	buffer_fini(&chain);
}
