/* path_domain.c - notices that the site's domain has expired, because its MX records have disappeared.
 *
 * A new site has no records yet, and that is no problem. A note in configdirectory therefore has the last domain whose
 * records were seen. */
#include <string.h>

#include "dns_query.h"
#include "file.h"
#include "path_private.h"
#include "site_domain.h"

#define MAX_DOMAIN_NOTE_SIZE 512
#define NULL_MX "0 ." /* RFC 7505 */

static bool is_domain_noted(const char *path, const char *domain)
{
	struct buffer text = { 0 };
	bool is_noted = false;

	if (file_read_all(path, MAX_DOMAIN_NOTE_SIZE, &text, NULL, NULL))
		is_noted = bytes_equal_str(buffer_bytes(&text), domain);
	buffer_fini(&text);
	return is_noted;
}

static bool was_domain_lost(const struct mail_path *p, const char *domain)
{
	return p->round != NULL && bytes_equal_str(bytes_of(p->round->lost_domain), domain);
}

void path_check_domain(const struct mail_path *p, const struct path_check *resolver, struct path_round *r)
{
	const char *domain = site_domain_of(p->fe->config), *dir = config_string(p->fe->config, "configdirectory");
	struct dns_answer mx = { .failure = "the resolver does not work" };
	struct sockaddr_in server;
	struct fault ignored;
	const char *note;
	bool is_lost = false;

	if (domain == NULL || dir == NULL)
		return;
	note = arena_printf(&r->arena, "%s/site-domain.note", dir);
	if (resolver->why[0] == '\0' && dns_server_parse(bytes_of(resolver->address), &server))
		mx = dns_query(&r->arena, &server, arena_printf(&r->arena, "%s.", domain), "MX");
	if (mx.failure != NULL)
		is_lost = was_domain_lost(p, domain);
	else if (mx.count == 0 || strcmp(mx.values[0], NULL_MX) == 0)
		is_lost = is_domain_noted(note, domain);
	else if (!is_domain_noted(note, domain))
		(void)file_replace(note, bytes_of(domain), 0600, &ignored);
	if (is_lost)
		r->lost_domain = arena_str(&r->arena, bytes_of(domain));
}
