from django.http import HttpResponse
from django.urls import path

from .celery import ship
from .models import Order


def orders(request):
    if request.method == "POST":
        ship.delay(Order.objects.create(name=request.POST["name"]).pk)
        return HttpResponse("ordered")
    return HttpResponse("\n".join(Order.objects.filter(**request.GET.dict()).values_list("name", flat=True)))


urlpatterns = [path("healthz", lambda request: HttpResponse("ok")), path("orders", orders)]
