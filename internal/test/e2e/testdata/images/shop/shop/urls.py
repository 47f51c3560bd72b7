from django.conf import settings
from django.http import HttpResponse
from django.urls import path
from redis import Redis

from .celery import ship
from .models import Order


def orders(request):
    """Stores each order in both databases, and only lists those that neither has lost."""
    redis = Redis.from_url(settings.CELERY_BROKER_URL)
    if request.method == "POST":
        ship.delay(Order.objects.create(name=request.POST["name"]).pk)
        redis.sadd("orders", request.POST["name"])
        return HttpResponse("ordered")
    names = Order.objects.filter(**request.GET.dict()).values_list("name", flat=True)
    return HttpResponse("\n".join(name for name in names if redis.sismember("orders", name)))


urlpatterns = [path("healthz", lambda request: HttpResponse("ok")), path("orders", orders)]
