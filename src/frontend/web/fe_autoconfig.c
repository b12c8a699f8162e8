/* fe_autoconfig.c - answers the requests with which mail clients find their settings. Nobody logs in for them, and no
 * account is looked up. */
#include "autoconfig.h"
#include "domain.h"
#include "fe_web_pages.h"
#include "http_url.h"
#include "net_address.h"
#include "utf8.h"

#define XML_TYPE "application/xml; charset=utf-8"
#define MAX_LOCAL_PART 255

/* What one request needs. */
struct inquiry {
	struct http_exchange *x;
	struct public_site site;
	struct buffer address, domain, reply;
	struct autoconfig_user user;
	struct fault why;
};

/* Without `public_name`, the name by which this request has arrived is the best guess. */
static bool begin_inquiry(struct inquiry *q, const struct frontend *fe, struct http_exchange *x, bool is_post)
{
	const struct http_request *r = http_request_of(x);

	*q = (struct inquiry){ .x = x, .site = fe_web_public_site(fe) };
	if (is_post ? !bytes_equal_str(r->method, "POST")
	            : !bytes_equal_str(r->method, "GET") && !bytes_equal_str(r->method, "HEAD")) {
		http_add_field(x, "Allow", bytes_of(is_post ? "POST" : "GET, HEAD"));
		http_respond_problem(x, 405, "Use %s here.", is_post ? "POST" : "GET");
		return false;
	}
	if (q->site.name.n == 0)
		q->site.name = net_address_host(r->host);
	if (public_host_is_valid(q->site.name))
		return true;
	http_respond_problem(x, 400, "The request has no valid Host, and the frontend has no public_name.");
	return false;
}

/* TYPE is NULL for the problem in WHY. */
static void end_inquiry(struct inquiry *q, unsigned status, const char *type)
{
	if (type != NULL)
		http_respond(q->x, status, type, buffer_bytes(&q->reply));
	else
		http_respond_problem(q->x, status, "%s", q->why.what);
	buffer_fini(&q->address);
	buffer_fini(&q->domain);
	buffer_fini(&q->reply);
}

/* Fill USER from ADDRESS. False with WHY. */
static bool identify_user(struct inquiry *q)
{
	const struct bytes address = buffer_bytes(&q->address);
	const size_t at = bytes_rfind(address, '@');
	const struct bytes local = bytes_sub(address, 0, at);

	if (at == 0 || at == address.n || at > MAX_LOCAL_PART || address.n - at > 4 * DOMAIN_MAX_LENGTH ||
	    !utf8_is_printable(address) || !domain_normalize(bytes_from(address, at + 1), &q->domain, NULL))
		return fault_set(&q->why, FAULT_CLIENT, "A mail address is needed, such as fred@example.org.");
	q->user = (struct autoconfig_user){ .address = address,
		                            .domain = buffer_bytes(&q->domain),
		                            .login = q->site.logins_have_domains ? address : local };
	return true;
}

/* A plus sign is far more likely than a space in an address. */
static bool identify_queried_user(struct inquiry *q)
{
	const struct bytes value = http_query_value(http_request_of(q->x)->query, "emailaddress");

	if (!http_percent_decode(value, false, &q->address))
		buffer_clear(&q->address);
	return identify_user(q) || fault_context(&q->why, "emailaddress");
}

void fe_web_serve_autoconfig(struct frontend *fe, struct http_exchange *x)
{
	struct inquiry q;

	if (!begin_inquiry(&q, fe, x, false))
		return;
	if (http_query_value(http_request_of(x)->query, "emailaddress").n > 0 && !identify_queried_user(&q)) {
		end_inquiry(&q, 400, NULL);
		return;
	}
	autoconfig_write_thunderbird(&q.site, q.user.domain, &q.reply);
	end_inquiry(&q, 200, XML_TYPE);
}

void fe_web_serve_apple_profile(struct frontend *fe, struct http_exchange *x)
{
	struct inquiry q;

	if (!begin_inquiry(&q, fe, x, false))
		return;
	if (!identify_queried_user(&q)) {
		end_inquiry(&q, 400, NULL);
	} else if (autoconfig_write_apple(&q.site, &q.user, &q.reply)) {
		http_add_field(x, "Content-Disposition", BYTES_LIT("attachment; filename=\"mail.mobileconfig\""));
		end_inquiry(&q, 200, "application/x-apple-aspen-config");
	} else {
		(void)fault_set(&q.why, FAULT_OPERATOR, "A profile needs ports for both reading and sending mail.");
		end_inquiry(&q, 404, NULL);
	}
}

void fe_web_serve_autodiscover(struct frontend *fe, struct http_exchange *x)
{
	enum autodiscover_result result;
	struct inquiry q;

	if (!begin_inquiry(&q, fe, x, true))
		return;
	result = autodiscover_read(http_request_of(x)->body, &q.address, &q.why);
	if (result == AUTODISCOVER_OK && !identify_user(&q))
		result = AUTODISCOVER_INVALID;
	if (result == AUTODISCOVER_OK)
		autodiscover_write(&q.site, &q.user, &q.reply);
	else
		autodiscover_write_error(result, q.why.what, &q.reply);
	end_inquiry(&q, result == AUTODISCOVER_INVALID ? 400 : 200, XML_TYPE);
}

/* Version 2 of Autodiscover can only point to version 1 here. */
void fe_web_serve_autodiscover_json(struct frontend *fe, struct http_exchange *x)
{
	const bool is_known = bytes_equal_nocase_str(http_query_value(http_request_of(x)->query, "Protocol"),
	                                             "AutodiscoverV1");
	struct inquiry q;

	if (!begin_inquiry(&q, fe, x, false))
		return;
	if (is_known) {
		buffer_add_str(&q.reply, "{\"Protocol\":\"AutodiscoverV1\",\"Url\":\"");
		public_site_add_origin(&q.site, &q.reply); /* the name is valid, so it needs no escapes */
		buffer_add_str(&q.reply, "/autodiscover/autodiscover.xml\"}");
	} else {
		buffer_add_str(&q.reply, "{\"ErrorCode\":\"InvalidProtocol\","
		                         "\"ErrorMessage\":\"The only supported protocol is AutodiscoverV1.\"}");
	}
	end_inquiry(&q, is_known ? 200 : 400, "application/json");
}
