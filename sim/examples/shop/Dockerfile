FROM python:3.15-alpine AS base
ENV PYTHONUNBUFFERED=1
WORKDIR /app

FROM base AS app
COPY requirements.txt .
RUN pip install --no-cache-dir -r requirements.txt
COPY shop shop

FROM base AS tests
RUN pip install --no-cache-dir pytest==9.2.0
COPY tests tests
