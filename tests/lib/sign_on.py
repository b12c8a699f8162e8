"""Single sign-on as the pages do it, without a browser."""
from api import PREFIX, Api, exchange


class Flow:
    """A login that has begun at ADDRESS. `url` is where the browser is sent."""

    def __init__(self, address, query=""):
        r = exchange(address, "GET", f"{PREFIX}/login/sso{query}")
        assert r.status == 303, r
        self.address, self.url, self.set_cookie = address, r.headers["Location"], r.headers.get("Set-Cookie", "")

    def complete(self, answer, address=None, headers=None):
        """Returns the response, whose `session` is a client with the new cookie, or None."""
        address = address or self.address
        r = Api(address, {"Cookie": self.set_cookie.split(";")[0]}).request("POST", "/login/sso", answer, headers)
        cookies = [cookie.split(";")[0] for cookie in r.headers.get_all("Set-Cookie", ()) if "Max-Age=0" not in cookie]
        r.session = Api(address, {"Cookie": cookies[0]}) if cookies else None
        return r


def sign_on(provider, address, user, query="", **claims):
    """PROVIDER is an issuer.OpenIdProvider. Returns as Flow.complete()."""
    flow = Flow(address, query)
    return flow.complete(provider.authorize(flow.url, user, **claims))
