FROM debian:13
RUN apt-get update && apt-get install -y --no-install-recommends python3 python3-psycopg2
WORKDIR /app
COPY app.py .
USER nobody
EXPOSE 8080
STOPSIGNAL SIGINT
CMD ["python3", "app.py"]
