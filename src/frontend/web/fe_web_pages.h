/* fe_web_pages.h - the site's HTTP handlers, apart from the API. */
#ifndef ROOST_FRONTEND_WEB_FE_WEB_PAGES_H
#define ROOST_FRONTEND_WEB_FE_WEB_PAGES_H

#include "fe_web.h"

/* fe_web_pages.c: the handlers for the files of src/web/. */
void fe_web_serve_console(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_account(struct frontend *fe, struct http_exchange *x);
/* The root leads browsers to the account page, and is a collection for DAV's methods. */
void fe_web_serve_root(struct frontend *fe, struct http_exchange *x);

/* fe_web_tls.c */
void fe_web_serve_mta_sts(struct frontend *fe, struct http_exchange *x);

/* fe_acme.c */
void fe_web_serve_acme_challenge(struct frontend *fe, struct http_exchange *x);

/* fe_autoconfig.c: for Thunderbird, Apple's devices and Outlook. */
void fe_web_serve_autoconfig(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_apple_profile(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_autodiscover(struct frontend *fe, struct http_exchange *x);
void fe_web_serve_autodiscover_json(struct frontend *fe, struct http_exchange *x);

#endif
