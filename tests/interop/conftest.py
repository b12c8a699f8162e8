"""The stock clients of this folder share one cluster."""
from fixtures import stock_clients_cluster as murder  # noqa: F401
