/* fe_web_pages.c - serves the console and the account page from the files that are embedded in the executable. */
#include "embedded.h"
#include "fe_web_pages.h"

#define PAGE_POLICY \
	"default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " \
	"frame-ancestors 'none'; base-uri 'none'; form-action 'self'; require-trusted-types-for 'script'"

extern const struct embedded_file web_files[];

static const char *media_type_of(struct bytes name)
{
	return bytes_ends(name, BYTES_LIT(".html"))  ? "text/html; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".css")) ? "text/css; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".js"))  ? "text/javascript; charset=utf-8"
	       : bytes_ends(name, BYTES_LIT(".svg")) ? "image/svg+xml"
	                                             : "application/octet-stream";
}

/* A proxy that compresses a response makes its tag weak. */
static bool has_current_copy(struct http_exchange *x, const struct embedded_file *file)
{
	const struct bytes tags = http_field(x, "If-None-Match");

	return bytes_equal_str(tags, "*") || bytes_search(tags, bytes_of(file->etag)) < tags.n;
}

static void serve_web_file(struct http_exchange *x, struct bytes name)
{
	const struct embedded_file *file = embedded_find(web_files, name);

	if (file == NULL) {
		http_respond_problem(x, 404, "There is nothing at this path.");
		return;
	}
	if (!fe_web_require_get(x, "A page can only be read."))
		return;
	http_add_field(x, "ETag", bytes_of(file->etag));
	http_add_field(x, "Cache-Control", BYTES_LIT("no-cache"));
	http_add_field(x, "Content-Security-Policy", BYTES_LIT(PAGE_POLICY));
	http_add_field(x, "Referrer-Policy", BYTES_LIT("no-referrer"));
	http_respond(x, has_current_copy(x, file) ? 304 : 200, media_type_of(name), file->content);
}

void fe_web_serve_console(struct frontend *fe, struct http_exchange *x)
{
	const struct http_request *r = http_request_of(x);

	if (fe->tls != NULL && fe_web_is_exposed(x))
		fe_web_redirect_to_https(x, r->host, 0);
	else if (bytes_equal_str(r->path, "/"))
		serve_web_file(x, BYTES_LIT("console/index.html"));
	else
		serve_web_file(x, bytes_from(r->path, 1));
}

void fe_web_serve_account(struct frontend *fe, struct http_exchange *x)
{
	const struct bytes path = http_request_of(x)->path;

	if (fe_web_must_use_https(fe, x))
		fe_web_redirect_to_https_port(fe, x);
	else if (bytes_equal_str(path, "/") || bytes_equal_str(path, "/account"))
		fe_web_redirect(x, BYTES_LIT("/account/"));
	else if (bytes_equal_str(path, "/account/"))
		serve_web_file(x, BYTES_LIT("account/index.html"));
	else
		serve_web_file(x, bytes_from(path, 1));
}

void fe_web_serve_root(struct frontend *fe, struct http_exchange *x)
{
	FE_PARTS_EACH (part, fe, serve_root) {
		if (part->serve_root(fe, x))
			return;
	}
	fe_web_serve_account(fe, x);
}
