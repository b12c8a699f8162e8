/* fe_web_oauth.c - leads the clients of JMAP and DAV to the issuer. A client must check that the metadata names the URL
 * that it has requested (RFC 9728 section 3.3), so each path is a resource of its own. */
#include <string.h>

#include "dav_path.h"
#include "fe_web.h"
#include "json.h"
#include "login_oauth.h"
#include "words.h"

static bool has_resource_metadata(const struct config *c, struct bytes path)
{
	return oauth_is_wanted(c) && config_is_set(c, "oauth_issuer") &&
	       (path.n == 0 || bytes_has_word(BYTES_LIT("/ /.well-known/jmap " DAV_PREFIX), path) ||
	        bytes_starts(path, BYTES_LIT("/jmap/")) || bytes_starts(path, BYTES_LIT(DAV_PREFIX "/")));
}

void fe_web_add_metadata_url(const struct frontend *fe, struct http_exchange *x, struct buffer *to)
{
	if (!has_resource_metadata(fe->config, http_request_of(x)->path))
		return;
	fe_web_add_origin(fe, x, to);
	buffer_add_str(to, FE_RESOURCE_METADATA);
	buffer_add(to, http_request_of(x)->path);
}

/* A member without values is omitted (section 3.2). */
static void add_words_as_array(struct buffer *to, const char *member, struct bytes words)
{
	struct bytes word;

	if (words.n == 0)
		return;
	json_key(to, member);
	buffer_add_u8(to, '[');
	while (words_next(&words, &word)) {
		json_sep(to);
		json_add_text(to, word);
	}
	buffer_add_u8(to, ']');
}

void fe_web_serve_resource_metadata(struct frontend *fe, struct http_exchange *x)
{
	const struct config *c = fe->config;
	const struct bytes path = bytes_from(http_request_of(x)->path, strlen(FE_RESOURCE_METADATA));
	struct buffer resource = { 0 }, body = { 0 };

	if (!has_resource_metadata(c, path)) {
		http_respond_problem(x, 404, "No issuer of OAuth tokens is known for this resource.");
		return;
	}
	if (!fe_web_require_get(x, "The metadata can only be read."))
		return;
	fe_web_add_origin(fe, x, &resource);
	buffer_add(&resource, path);
	buffer_add_u8(&body, '{');
	json_key_string(&body, "resource", buffer_bytes(&resource));
	add_words_as_array(&body, "authorization_servers", bytes_of(config_string(c, "oauth_issuer")));
	add_words_as_array(&body, "scopes_supported", config_words(c, "oauth_scope"));
	add_words_as_array(&body, "bearer_methods_supported", BYTES_LIT("header"));
	buffer_add_u8(&body, '}');
	http_add_field(x, "Access-Control-Allow-Origin", BYTES_LIT("*"));
	http_respond(x, 200, "application/json", buffer_bytes(&body));
	buffer_fini(&resource);
	buffer_fini(&body);
}
