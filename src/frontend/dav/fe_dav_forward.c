/* fe_dav_forward.c - a request within a home is one call to the master of its collection. */
#include <string.h>

#include "fe_dav_request.h"
#include "net_address.h"

/* The host of an absolute URL; empty for a path. */
static struct bytes host_of_dav_url(struct bytes url)
{
	if (bytes_starts(url, BYTES_LIT("/")))
		return BYTES_NONE;
	url = bytes_from(url, bytes_search(url, BYTES_LIT("://")) + 3);
	url = bytes_sub(url, 0, bytes_find(url, '/'));
	return net_address_host(bytes_find(url, '@') < url.n ? bytes_from(url, bytes_rfind(url, '@') + 1) : url);
}

/* Ports and schemes are ignored, because a balancer may have changed them. */
static bool is_at_this_site(const struct fe_dav_request *r, struct bytes url)
{
	const struct bytes host = host_of_dav_url(url);

	return host.n == 0 || bytes_equal_nocase(host, net_address_host(http_request_of(r->x)->host)) ||
	       bytes_equal_nocase(host, host_of_dav_url(bytes_of(r->head.origin)));
}

bool fe_dav_check_new_name(struct fe_dav_request *r, const struct dav_target *t)
{
	const bool has_dot = t->is_in_guest_home || dav_target_is_colleagues(t);

	return t->level != DAV_COLLECTION || !has_dot ||
	       fe_dav_fail(r, 403,
	                   t->type == MAILBOX_CALENDAR ? "<C:calendar-collection-location-ok/>"
	                                               : "<A:addressbook-collection-location-ok/>",
	                   "The name of a collection cannot contain a dot, because OWNER.NAME means a shared one.");
}

static bool read_dav_destination(struct fe_dav_request *r)
{
	const struct bytes url = http_field(r->x, "Destination");
	struct fault why;

	if (url.n == 0)
		return fe_dav_fail(r, 400, NULL, "%s needs the field Destination.", r->head.method);
	if (!is_at_this_site(r, url))
		return fe_dav_fail(r, 502, NULL, "The destination is at another site.");
	if (!dav_path_parse(&r->names, url, &r->arena, &r->head.destination, &why))
		return fe_dav_fail(r, 403, NULL, "Destination: %s", why.what);
	if (r->head.target.level == DAV_COLLECTION && !r->head.target.is_in_guest_home &&
	    !fe_dav_check_new_name(r, &r->head.destination))
		return false;
	if (!bytes_equal(names_top(r->head.destination.mailbox), names_top(r->head.target.mailbox)))
		return fe_dav_fail(r, 502, NULL, "The destination has another owner. Use PUT and DELETE instead.");
	return true;
}

void fe_dav_forward(struct fe_dav_request *r)
{
	if (bytes_has_word(BYTES_LIT("COPY MOVE"), bytes_of(r->head.method)) && !read_dav_destination(r)) {
		fe_dav_finish(r);
		return;
	}
	/* The HTTP server drops the body, but needs its length. */
	if (strcmp(r->head.method, "HEAD") == 0)
		r->head.method = "GET";
	(void)fe_dav_add_request(r, &r->head);
	fe_dav_send_calls(r, fe_dav_pass_on_first);
}
